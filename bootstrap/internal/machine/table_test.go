package machine

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// holder is vault-0's identity, and sameNamePod is a pod of the same name in another cluster.
const holder, sameNamePod = "vault-0.safe@1a2b3c4d", "vault-0.safe@5e6f7a8b"

// base is an ordinal 0 whose Vault responds and is empty.
func base() Facts {
	return Facts{Pod: "vault-0", Holder: holder, Shares: 5, Threshold: 3, Prefix: "vault", Answers: true, Sealed: true}
}

// decision is the expected result of Decide for base with a change.
type decision struct {
	change func(*Facts)
	row    string
	state  State
	step   Step
	why    []string // parts of the reason
}

func TestDecide(t *testing.T) {
	denied := Trouble{Kind: "denied", Text: "secret vault-init-claim: denied"}
	tests := map[string]decision{
		"vault silent":                 {func(f *Facts) { f.Answers = false }, "silent-cold", Connecting, Prefetch, nil},
		"vault silent, shares at hand": {func(f *Facts) { f.Answers, f.Warm, f.Silence = false, true, Trouble{"down", "connection refused"} }, "silent", Connecting, None, []string{"connection refused"}},
		"vault is deadlocked":          {func(f *Facts) { f.Answers, f.Deadlocked = false, true }, "deadlocked", Connecting, EndVault, []string{"not loading"}},
		"vault hangs as it seals":      {func(f *Facts) { f.Answers, f.SealHangs = false, true }, "seal-hangs", Connecting, EndVault, []string{"hung while sealing"}},
		"an empty copy":                {func(f *Facts) { f.Copy, f.Inspected, f.Proven = true, true, true }, "empty-copy", Waiting, None, nil},
		"superseded":                   {func(f *Facts) { f.Initialised, f.Standing = true, keys.Superseded("a@b") }, "superseded", Blocked, None, []string{"take-over --supersede a@b"}},
		"superseded, unsealed":         {func(f *Facts) { f.Initialised, f.Sealed, f.Standing = true, false, keys.Superseded("a@b") }, "superseded-running", Blocked, StopOld, nil},
		"a new name":                   {func(f *Facts) { f.Initialised, f.Predecessor = true, "a@b" }, "renamed", Waiting, Ask, []string{"a@b"}},
		"a clone":                      {func(f *Facts) { f.Initialised, f.Predecessor, f.Cloned = true, "a@b", true }, "cloned", Blocked, Ask, []string{"take-over --supersede a@b"}},
		"superseded, but empty":        {func(f *Facts) { f.Standing = keys.Superseded("a@b") }, "empty-uninspected", Uninitialised, Inspect, nil},
		"first start":                  {func(*Facts) {}, "empty-uninspected", Uninitialised, Inspect, nil},
		"custody denies":               {func(f *Facts) { f.Custody = denied }, "empty-uninspected", Uninitialised, Inspect, []string{"denied", "vault-init-claim"}},
		"not the first ordinal":        {func(f *Facts) { f.Ordinal, f.Inspected, f.Proven, f.Claimant = 1, true, true, "vault-0" }, "empty-not-first", Waiting, None, []string{"retry_join"}},
		"nothing in custody":           {func(f *Facts) { f.Inspected = true }, "empty-unproven", Uninitialised, Prove, nil},
		"custody proven":               {func(f *Facts) { f.Inspected, f.Proven = true, true }, "empty-unclaimed", CustodyProven, Take, nil},
		"claim is ours":                {func(f *Facts) { f.Inspected, f.Proven, f.Claimant = true, true, "vault-0" }, "empty-claimed", InitClaimed, Init, nil},
		"resumed claim, unproven":      {func(f *Facts) { f.Inspected, f.Claimant = true, "vault-0" }, "empty-unproven", Uninitialised, Prove, nil},
		"claim is ours, by full name":  {func(f *Facts) { f.Inspected, f.Proven, f.Claimant = true, true, holder }, "empty-claimed", InitClaimed, Init, nil},
		"foreign claim":                {func(f *Facts) { f.Inspected, f.Proven, f.Claimant = true, true, "other-0" }, "empty-foreign-claim", Blocked, Inspect, []string{"other-0", "vault-init-claim", "prefix"}},
		"claim of a namesake":          {func(f *Facts) { f.Inspected, f.Proven, f.Claimant = true, true, sameNamePod }, "empty-foreign-claim", Blocked, Inspect, []string{sameNamePod, holder, "prefix"}},
		"keys of a namesake": {func(f *Facts) {
			f.Inspected, f.Proven, f.Claimant, f.ClaimDone, f.KeyShares, f.ClaimAt = true, true, sameNamePod, true, 5, claimedAt
		}, "empty-keys-exist", Waiting, Inspect, []string{"initialized by " + sameNamePod, "2026-01-02T03:04:05Z", "its own --custody-prefix", holder, "restore a snapshot"}},
		"claim complete, Vault empty": {func(f *Facts) {
			f.Inspected, f.Proven, f.Claimant, f.ClaimDone, f.KeyShares = true, true, "vault-0", true, 5
		}, "empty-keys-exist", Waiting, Inspect, []string{"will not be initialized"}},
		"claim complete, keys deleted, Vault empty": {func(f *Facts) { f.Inspected, f.Proven, f.Claimant, f.ClaimDone = true, true, "vault-0", true }, "empty-keys-exist", Waiting, Inspect, nil},
		"keys without a claim":                      {func(f *Facts) { f.Inspected, f.Proven, f.KeyShares = true, true, 1 }, "empty-keys-exist", Waiting, Inspect, nil},
		"enough keys under an open claim":           {func(f *Facts) { f.Inspected, f.Proven, f.Claimant, f.KeyShares = true, true, "vault-0", 3 }, "empty-keys-exist", Waiting, Inspect, nil},
		"too few keys ever to have opened it":       {func(f *Facts) { f.Inspected, f.Proven, f.Claimant, f.KeyShares = true, true, "vault-0", 2 }, "empty-claimed", InitClaimed, Init, nil},
		"a peer has data":                           {func(f *Facts) { f.Inspected, f.Proven, f.Claimant, f.PeerData = true, true, "vault-0", "vault-2" }, "empty-peer-has-data", Waiting, Inspect, []string{"vault-2"}},
		"init refused": {func(f *Facts) {
			f.Inspected, f.Proven, f.Claimant, f.InitFailed = true, true, "vault-0", Trouble{"refused", "no disk"}
		}, "empty-claimed", InitClaimed, Init, []string{"no disk"}},
		"keys in hand":                 {func(f *Facts) { f.KeysInHand, f.Initialised = true, true }, "keys-in-hand", Initialised, Keep, nil},
		"keys in hand, all else fails": {func(f *Facts) { f.KeysInHand, f.Answers, f.Custody = true, false, denied }, "keys-in-hand", Initialised, Keep, []string{"do not restart", "denied"}},
		"sealed":                       {func(f *Facts) { f.Initialised = true }, "sealed", KeysStored, Unseal, nil},
		"sealed, custody denies":       {func(f *Facts) { f.Initialised, f.Custody = true, denied }, "sealed", KeysStored, Unseal, []string{"denied"}},
		"sealed, Vault refuses":        {func(f *Facts) { f.Initialised, f.Unsealing = true, Trouble{"refused", "another party"} }, "sealed", KeysStored, Unseal, []string{"another party"}},
		"joining":                      {func(f *Facts) { f.Initialised, f.Joining = true, true }, "sealed-joining", KeysStored, None, nil},
		"keys lost later": {func(f *Facts) {
			f.Initialised, f.TooFew, f.Missing, f.Claimant, f.ClaimDone = true, true, []string{"vault-unseal-share-1"}, "vault-0", true
		}, "sealed-too-few-shares", Blocked, Unseal, []string{"vault-unseal-share-1", "will not be initialized again", "restore"}},
		"keys never stored": {func(f *Facts) {
			f.Initialised, f.TooFew, f.Missing, f.Claimant = true, true, []string{"vault-unseal-share-0"}, "vault-0"
		}, "sealed-too-few-shares", Blocked, Unseal, []string{"vault-unseal-share-0", "never unsealed", "PVC"}},
		"shares of another Vault": {func(f *Facts) { f.Initialised, f.BadShares = true, Trouble{"wrong", "invalid key"} }, "sealed-bad-shares", Blocked, Unseal, []string{"invalid key"}},
		"removed from raft":       {func(f *Facts) { f.Initialised, f.Removed = true, true }, "removed", Blocked, None, []string{"PVC"}},
		"open":                    {func(f *Facts) { f.Initialised, f.Sealed = true, false }, "open-roleless", Unsealed, None, nil},
		"standby":                 {func(f *Facts) { f.Initialised, f.Sealed, f.Role = true, false, Standby }, "open-standby", Serving, None, nil},
		"active":                  {func(f *Facts) { f.Initialised, f.Sealed, f.Role = true, false, Active }, "open-unprovisioned", Unsealed, Provision, nil},
		"quorum lost": {func(f *Facts) {
			f.Initialised, f.Sealed, f.Role, f.LostPeers = true, false, Standby, "vault-1,vault-2"
		}, "open-quorum-lost", Blocked, None, []string{"exec vault-0 -c bootstrap", "recover-quorum --lost-pods vault-1,vault-2"}},
		"quorum recovered": {func(f *Facts) {
			f.Initialised, f.Sealed, f.Role, f.LostPeers = true, false, Active, "vault-1,vault-2"
		}, "open-unprovisioned", Unsealed, Provision, nil},
		"provisioning fails": {func(f *Facts) {
			f.Initialised, f.Sealed, f.Role, f.Provision = true, false, Active, Trouble{"failing", "no root token"}
		}, "open-unprovisioned", Unsealed, Provision, []string{"no root token"}},
		"renewal due": {func(f *Facts) {
			f.Initialised, f.Sealed, f.Role, f.Provisioned, f.RenewDue = true, false, Active, true, true
		}, "open-renew", Provisioned, Renew, nil},
		"a rotation delays provisioning": {func(f *Facts) {
			f.Initialised, f.Sealed, f.Role, f.Rotating = true, false, Active, true
		}, "open-rotating", Serving, None, nil},
		"serving": {func(f *Facts) { f.Initialised, f.Sealed, f.Role, f.Provisioned = true, false, Active, true }, "open-active", Serving, None, nil},
	}
	maps.Copy(tests, markerTests)
	maps.Copy(tests, autoUnsealTests)
	reached := map[string]bool{}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			f := base()
			tt.change(&f)
			d := Decide(f)
			reached[d.Name] = true
			if d.Name != tt.row || d.State != tt.state || d.Step != tt.step {
				t.Errorf("row %q, state %q, step %q; want %q, %q, %q", d.Name, d.State, d.Step, tt.row, tt.state, tt.step)
			}
			for _, part := range tt.why {
				if !strings.Contains(d.Text, part) {
					t.Errorf("the reason %q does not contain %q", d.Text, part)
				}
			}
		})
	}
	names := map[string]bool{}
	for _, r := range Table {
		if names[r.Name] {
			t.Errorf("two rows are called %s", r.Name)
		}
		names[r.Name] = true
		if !reached[r.Name] {
			t.Errorf("no case reaches row %s", r.Name)
		}
	}
}

// With the prefixes vault and vault-eu in one project, deleting vault-* would destroy both Vaults.
func TestNoOtherVaultsKeysAreNamed(t *testing.T) {
	f := base()
	f.Inspected, f.Proven, f.Claimant, f.ClaimDone, f.KeyShares = true, true, holder, true, 5
	text := Decide(f).Text
	if strings.Contains(text, "*") {
		t.Errorf("%q names secrets by how they begin", text)
	}
	ring := keys.Ring{Prefix: f.Prefix}
	ids := []string{ring.Root(), ring.Provisioner(), ring.Handover(), ring.Snapshot()}
	for i := range f.Shares {
		ids = append(ids, ring.Share(i))
	}
	last := 0
	for _, id := range append(ids, ring.ClaimID()) { // the claim comes last, because it prevents a new initialization
		at := strings.Index(text, id)
		if at < last {
			t.Errorf("%q does not name %s after those before", text, id)
		}
		last = at
	}
}

// The diagram in doc.go shows every state of the table.
func TestDiagramHasEveryState(t *testing.T) {
	text, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	var drawn []string
	for line := range strings.Lines(string(text)) {
		if strings.ContainsAny(line, "│┌└") {
			drawn = append(drawn, strings.Fields(line)...)
		}
	}
	for _, r := range Table {
		if !slices.Contains(drawn, string(r.State)) {
			t.Errorf("row %s is in state %s, which the diagram lacks", r.Name, r.State)
		}
	}
}

func TestPace(t *testing.T) {
	tests := map[string]struct {
		pace   Pace
		turns  int
		failed bool
		want   time.Duration
	}{
		"success goes on at once":      {Now, 0, false, 0},
		"no progress never spins":      {Now, 1, false, 50 * time.Millisecond},
		"first failure":                {Now, 0, true, 100 * time.Millisecond},
		"many failures":                {Now, 99, true, 5 * time.Second},
		"a silent Vault at first":      {Fast, 0, false, 25 * time.Millisecond},
		"a silent Vault later":         {Fast, 1000, false, 200 * time.Millisecond},
		"a healthy Vault":              {Watch, 1000, false, 300 * time.Millisecond},
		"blocked at first":             {Slow, 0, true, 250 * time.Millisecond},
		"blocked for long, within 2 s": {Slow, 1000, true, 2 * time.Second},
	}
	for name, tt := range tests {
		if got := tt.pace.wait(tt.turns, tt.failed); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}
