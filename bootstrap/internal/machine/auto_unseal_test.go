package machine

import (
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
)

// auto is a sealed Vault with auto-unseal and data.
func auto(f *Facts) { f.AutoUnseal, f.Markers, f.Initialised = true, true, true }

// awaitsStart is such a Vault before its process starts.
func awaitsStart(f *Facts) { auto(f); f.Answers, f.AwaitsStart = false, true }

// interrupted is such a Vault that unsealed itself during an initialization that did not end.
func interrupted(f *Facts) { begun(f); auto(f); f.Sealed = false }

func keyFails(from func(*Facts), kind string) func(*Facts) {
	return and(from, func(f *Facts) { f.KeyService = Trouble{Kind: kind, Text: "the cause"} })
}

func withHold(f *Facts) { f.Held, f.Hold = true, "incident" }

var autoUnsealTests = map[string]decision{
	"may start":     {awaitsStart, "start", Connecting, Start, nil},
	"start is held": {and(awaitsStart, withHold), "start-held", Held, None, []string{"incident"}},
	"start, no service": {keyFails(awaitsStart, KeyUnreachable), "start-key-unreachable", Waiting, Start,
		[]string{"is unreachable", "the cause"}},
	"start, denied": {keyFails(awaitsStart, KeyDenied), "start-key-refused", Blocked, Start, []string{"lacks a permission"}},
	"starting, no service": {keyFails(and(auto, func(f *Facts) { f.Answers = false }), KeyUnreachable), "silent-starting",
		Connecting, Unseal, []string{"is unreachable"}},
	"unsealing itself":              {auto, "auto-sealed", KeysStored, Unseal, nil},
	"sealed, no service":            {keyFails(auto, KeyUnreachable), "auto-key-unreachable", Waiting, Unseal, []string{"is unreachable"}},
	"sealed, disabled":              {keyFails(auto, KeyDisabled), "auto-key-refused", Blocked, Unseal, []string{"is disabled"}},
	"sealed on request":             {and(auto, func(f *Facts) { f.WasUnsealed = true }), "auto-restart", KeysStored, Unseal, nil},
	"held while it tries to unseal": {and(auto, withHold), "held-before-unseal", Held, Stop, nil},
	"sealed with a hold":            {and(auto, func(f *Facts) { withHold(f); f.WasUnsealed = true }), "sealed-held", Held, None, nil},
	"Shamir data":                   {and(auto, func(f *Facts) { f.Migrating = true }), "auto-other-seal", Blocked, None, []string{"previous seal"}},

	"restored": {and(auto, func(f *Facts) { f.Sealed, f.Loaded = false, true }), "auto-restored", Unsealed, Stop, nil},
	"restored and restarted": {and(auto, func(f *Facts) { f.Sealed, f.Loaded, f.StartedLoaded = false, true, true }),
		"open-restored", Unsealed, Settle, nil},

	"keys never saved":  {interrupted, "initializing-rebuild", Rebuilding, Rebuild, []string{"no client"}},
	"keys saved":        {and(interrupted, func(f *Facts) { f.KeysSaved = true }), "initializing-saved", Initialised, LoadKeys, nil},
	"keys stored":       {and(interrupted, func(f *Facts) { f.ClaimDone = true }), "initializing-stored", KeysStored, Settle, nil},
	"claim not read":    {and(interrupted, func(f *Facts) { f.Inspected = false }), "initializing-uninspected", Initialised, Inspect, nil},
	"a peer has joined": {and(interrupted, func(f *Facts) { f.PeerData = "vault-1" }), "initializing-conflict", Blocked, Inspect, []string{"vault-1"}},
	"another deployment stored its keys": {and(interrupted, func(f *Facts) { f.Claimant, f.ClaimDone, f.KeysSaved = sameNamePod, true, true }),
		"initializing-conflict", Blocked, Inspect, []string{sameNamePod}},
}

func TestAutoUnsealInvariants(t *testing.T) {
	combine([]set{
		flag(func(f *Facts, on bool) { auto(f); f.Initialised = on }),
		flag(func(f *Facts, on bool) { f.Answers = on }),
		flag(func(f *Facts, on bool) { f.Sealed = on }),
		flag(func(f *Facts, on bool) { f.AwaitsStart = on }),
		flag(func(f *Facts, on bool) { f.WasUnsealed = on }),
		flag(func(f *Facts, on bool) { f.Held = on }),
		flag(func(f *Facts, on bool) { f.Inspected = on }),
		flag(func(f *Facts, on bool) { f.ClaimDone = on }),
		flag(func(f *Facts, on bool) { f.KeysSaved = on }),
		choice(func(f *Facts, v storage.Purpose) { f.Fresh, f.FreshClaim, f.ClaimAt = v, ourClaim, claimedAt }, "", storage.Init),
		choice(func(f *Facts, v string) { f.Claimant = v }, "", "vault-0", sameNamePod),
		choice(func(f *Facts, v string) { f.PeerData = v }, "", "vault-1"),
		choice(func(f *Facts, v string) { f.KeyService.Kind = v }, "", KeyUnreachable, KeyDisabled),
	}, func(f Facts) {
		f.Warm, f.Role = true, Active
		d := Decide(f)
		broken := ""
		switch {
		case d.Step == Rebuild && (f.KeysSaved || f.ClaimDone || !mine(f) || f.Fresh == "" || f.PeerData != "" || f.Held || !f.Inspected):
			broken = "storage that a client could have written is wiped"
		case d.Step == Settle && !(f.ClaimDone && mine(f)):
			broken = "the saved keys are removed before the key store has them"
		case f.Held && (d.Step == Start || d.Name == "auto-restart"):
			broken = "a held Vault is allowed to unseal itself"
		case f.Fresh != "" && (d.Step == Provision || d.State == Serving):
			broken = "Vault serves before its keys are stored"
		}
		if broken != "" {
			t.Fatalf("%s: row %s, step %q for %+v", broken, d.Name, d.Step, f)
		}
	})
}
