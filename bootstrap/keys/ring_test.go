package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func newRing(t *testing.T) (*Ring, *secretmanagertest.Harness, *custody.Client) {
	t.Helper()
	h := secretmanagertest.Start(t)
	h.GrantSidecar()
	c := h.Client(h.Config("vault", "vault"))
	return &Ring{Store: c, Prefix: "vault", Shares: 5}, h, c
}

func someKeys() *vault.Keys {
	k := &vault.Keys{Root: []byte("hvs.root")}
	for i := range 5 {
		k.Shares = append(k.Shares, fmt.Appendf(nil, "share %d", i))
	}
	return k
}

func TestKeepAndRepeat(t *testing.T) {
	r, _, c := newRing(t)
	for range 2 {
		if err := r.Keep(t.Context(), someKeys()); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{r.Share(0), r.Share(4), r.Root()} {
		if v, err := c.Versions(t.Context(), id); err != nil || len(v) != 1 {
			t.Errorf("secret %s has %d versions (error %v), want 1 although it was kept twice", id, len(v), err)
		}
	}
	if inv, err := r.Inventory(t.Context()); err != nil || inv != (Inventory{Shares: 5, Root: true, Live: 6}) {
		t.Errorf("inventory %+v, error %v", inv, err)
	}
}

func TestInventoryCountsDisabledVersions(t *testing.T) {
	r, _, c := newRing(t)
	if err := r.Put(t.Context(), r.Share(3), []byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := c.Disable(t.Context(), r.Share(3), "1"); err != nil {
		t.Fatal(err)
	}
	if inv, err := r.Inventory(t.Context()); err != nil || inv.Shares != 1 || inv.Live != 0 {
		t.Errorf("inventory %+v, error %v; a disabled share is the share of an initialized Vault", inv, err)
	}
}

func TestRetire(t *testing.T) {
	r, h, c := newRing(t)
	if err := r.Retire(t.Context()); err != nil {
		t.Fatalf("with no keys at all: %v", err)
	}
	for range 2 { // two initializations
		k := someKeys()
		k.Shares[0] = []byte(time.Now().String())
		if err := r.Keep(t.Context(), k); err != nil {
			t.Fatal(err)
		}
	}
	h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "DisableSecretVersion", Count: 1})
	if err := r.Retire(t.Context()); Kind(err) != "denied" {
		t.Errorf("error %v; want denied", err)
	}
	if inv, err := r.Inventory(t.Context()); err != nil || inv.Live == 0 {
		t.Errorf("inventory %+v, error %v; want a key left that is enabled", inv, err)
	}
	if err := r.Retire(t.Context()); err != nil {
		t.Fatal(err)
	}
	if inv, err := r.Inventory(t.Context()); err != nil || inv != (Inventory{Shares: 5, Root: true}) {
		t.Errorf("inventory %+v, error %v; want every key known and none enabled", inv, err)
	}
	if err := r.Keep(t.Context(), someKeys()); err != nil {
		t.Fatal(err)
	}
	versions, err := c.Versions(t.Context(), r.Share(0))
	if err != nil || len(versions) != 3 || versions[0].State != custody.Enabled || versions[1].State != custody.Disabled || versions[2].State != custody.Disabled {
		t.Errorf("versions %+v, error %v; want only the newest enabled", versions, err)
	}
}

// A lost, torn or hidden write never counts as stored.
func TestPutDetectsFailedWrites(t *testing.T) {
	for _, mode := range []secretmanager.FaultMode{secretmanager.FaultTorn, secretmanager.FaultLostReply, secretmanager.FaultDeny, secretmanager.FaultUnavailable} {
		t.Run(string(mode), func(t *testing.T) {
			r, h, _ := newRing(t)
			h.Fault(secretmanager.Fault{Mode: mode, Method: "AddSecretVersion", Count: 1})
			if err := r.Put(t.Context(), r.Share(0), []byte("the share")); err == nil {
				t.Error("no error although the write failed")
			}
			h.Heal()
			if err := r.Put(t.Context(), r.Share(0), []byte("the share")); err != nil {
				t.Fatalf("the second try failed: %v", err)
			}
			if got, err := r.Get(t.Context(), r.Share(0)); err != nil || string(got) != "the share" {
				t.Errorf("read back %q, error %v", got, err)
			}
		})
	}
	t.Run("corrupt on reading back", func(t *testing.T) {
		r, h, _ := newRing(t)
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultCorrupt})
		err := r.Put(t.Context(), r.Share(0), []byte("the share"))
		if Kind(err) != "corrupt" || !strings.Contains(err.Error(), r.Share(0)) {
			t.Errorf("error %v; want one that reports %s as corrupt", err, r.Share(0))
		}
	})
}

// behind is a key store whose latest version lags by one, as Secret Manager's can for minutes.
type behind struct{ *custody.Client }

func (b behind) Read(ctx context.Context, id string) (custody.Secret, error) {
	versions, err := b.Versions(ctx, id)
	if err != nil {
		return custody.Secret{}, err
	}
	if len(versions) < 2 {
		return custody.Secret{}, custody.ErrNotFound
	}
	return b.ReadVersion(ctx, id, versions[1].Name)
}

func TestPutNeedsNoLatest(t *testing.T) {
	r, _, c := newRing(t)
	r.Store = behind{c}
	for i, want := range []string{"1", "2"} {
		got, err := r.PutVersion(t.Context(), r.Provisioner(), fmt.Appendf(nil, "token %d", i))
		if err != nil || got != want {
			t.Errorf("stored as version %q, error %v; want %s", got, err, want)
		}
	}
}

func TestProveReportsDenial(t *testing.T) {
	r, h, _ := newRing(t)
	if err := r.Prove(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "AddSecretVersion"})
	if err := r.Prove(t.Context()); Kind(err) != "denied" {
		t.Errorf("error %v; want denied", err)
	}
}

// An administrator may revoke the permission to create secrets once they exist.
func TestWritesNeedNoCreatePermission(t *testing.T) {
	r, h, _ := newRing(t)
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	denyCreating := func() {
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "CreateSecret"})
	}
	writes := map[string]func() error{
		"put":   func() error { return r.Put(t.Context(), r.Provisioner(), []byte(now.String())) },
		"prove": func() error { return r.Prove(t.Context()) },
		"take":  func() error { _, err := r.Take(t.Context(), "vault-0", now); return err },
	}
	denyCreating()
	for name, write := range writes {
		if err := write(); Kind(err) != "denied" || !strings.Contains(err.Error(), "cannot create") {
			t.Errorf("%s, without the secret: error %v; want it to report that creating is denied", name, err)
		}
	}
	h.Heal()
	if n, err := r.CreateMissing(t.Context()); err != nil || n == 0 {
		t.Fatalf("%d secrets created, error %v", n, err)
	}
	denyCreating()
	for name, write := range writes {
		if err := write(); err != nil {
			t.Errorf("%s, with the secret: %v", name, err)
		}
	}
}

// A key store may deny reads of nonexistent secrets. CreateMissing fixes that without creating a claim or a key.
func TestCreateMissing(t *testing.T) {
	r, h, _ := newRing(t)
	h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDenyAbsent})
	if _, err := r.ReadClaim(t.Context()); Kind(err) != "denied" {
		t.Fatalf("error %v, want denied", err)
	}
	for _, want := range []int{11, 0} {
		if n, err := r.CreateMissing(t.Context()); err != nil || n != want {
			t.Errorf("%d secrets created, error %v; want %d", n, err, want)
		}
	}
	if c, err := r.ReadClaim(t.Context()); err != nil || c.Found() {
		t.Errorf("claim %+v, error %v; want none", c, err)
	}
	if inv, err := r.Inventory(t.Context()); err != nil || inv != (Inventory{}) {
		t.Errorf("inventory %+v, error %v; want none", inv, err)
	}
	if c, err := r.Take(t.Context(), "vault-0", time.Now()); err != nil || c.Holder != "vault-0" {
		t.Errorf("claim %+v, error %v; want it taken", c, err)
	}
}

func TestTakeOnlyOnce(t *testing.T) {
	r, _, _ := newRing(t)
	const n = 8
	winners := make([]string, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			// A loser could take over an unsigned claim, but only one pod has ordinal 0, so only creation is tested.
			if err := r.create(t.Context(), r.ClaimID()); err == nil {
				winners[i] = "won"
			} else if !errors.Is(err, custody.ErrExists) {
				t.Errorf("contender %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	if got := strings.Count(strings.Join(winners, ","), "won"); got != 1 {
		t.Errorf("%d contenders won the lock", got)
	}
}

func TestTake(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	t.Run("fresh, then resumed by the same pod", func(t *testing.T) {
		r, _, c := newRing(t)
		for range 2 {
			claim, err := r.Take(t.Context(), "vault-0", now)
			if err != nil || claim.Holder != "vault-0" || claim.Phase != Claimed {
				t.Fatalf("claim %+v, error %v", claim, err)
			}
		}
		if v, _ := c.Versions(t.Context(), r.ClaimID()); len(v) != 1 {
			t.Errorf("resuming wrote: %d versions", len(v))
		}
	})
	t.Run("another holds it", func(t *testing.T) {
		r, _, _ := newRing(t)
		if _, err := r.Take(t.Context(), "other-0", now); err != nil {
			t.Fatal(err)
		}
		if claim, err := r.Take(t.Context(), "vault-0", now); err != nil || claim.Holder != "other-0" {
			t.Errorf("claim %+v, error %v; want the other's", claim, err)
		}
	})
	t.Run("claimant died before it signed", func(t *testing.T) {
		r, _, c := newRing(t)
		if err := c.Create(t.Context(), r.ClaimID()); err != nil {
			t.Fatal(err)
		}
		if claim, err := r.Take(t.Context(), "vault-0", now); err != nil || claim.Holder != "vault-0" {
			t.Errorf("claim %+v, error %v; want it taken over", claim, err)
		}
	})
	t.Run("half of the signature was stored", func(t *testing.T) {
		r, h, _ := newRing(t)
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultTorn, Count: 1})
		if _, err := r.Take(t.Context(), "vault-0", now); err == nil {
			t.Error("no error although the signature is torn")
		}
		h.Heal()
		if claim, err := r.ReadClaim(t.Context()); err != nil || claim.Found() {
			t.Errorf("claim %+v, error %v; want none, because it was never read back", claim, err)
		}
		if claim, err := r.Take(t.Context(), "vault-0", now); err != nil || claim.Holder != "vault-0" {
			t.Errorf("claim %+v, error %v; want it signed again", claim, err)
		}
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultTorn, Count: 1})
		if _, err := r.Sign(t.Context(), Claim{Holder: "vault-0", Phase: Stored, At: now}); err == nil {
			t.Error("no error although the second signature is torn")
		}
		h.Heal()
		if claim, err := r.ReadClaim(t.Context()); err != nil || claim.Phase != Claimed {
			t.Errorf("claim %+v, error %v; want the one before it", claim, err)
		}
	})
	t.Run("not a claim", func(t *testing.T) {
		r, _, _ := newRing(t)
		for _, junk := range []string{"{", `{"holder":"x"}`, `{"holder":"","phase":"claimed"}`, `{"holder":"x","phase":"later"}`} {
			if err := r.Put(t.Context(), r.ClaimID(), []byte(junk)); err != nil {
				t.Fatal(err)
			}
			if claim, err := r.ReadClaim(t.Context()); err == nil || claim.Found() {
				t.Errorf("%s was read as claim %+v", junk, claim)
			}
		}
	})
	t.Run("custody loses the reply", func(t *testing.T) {
		r, h, _ := newRing(t)
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultLostReply, Method: "CreateSecret", Count: 1})
		if _, err := r.Take(t.Context(), "vault-0", now); err == nil {
			t.Error("no error although the reply was lost")
		}
		h.Heal()
		if claim, err := r.Take(t.Context(), "vault-0", now); err != nil || claim.Holder != "vault-0" {
			t.Errorf("claim %+v, error %v; want this pod's claim resumed", claim, err)
		}
	})
}

// Two deployments that share a key store may both sign the claim. All readers must agree on the winner, regardless of
// the "latest" alias.
func TestTwoClaimantsAgree(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	r, h, _ := newRing(t)
	for _, holder := range []string{"vault-0", "other-0", "vault-0.vault@1a2b"} { // the last is the first, updated
		if _, err := r.Sign(t.Context(), Claim{Holder: holder, Phase: Claimed, At: now}); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if claim, err := r.ReadClaim(t.Context()); err != nil || claim.Holder != "vault-0.vault@1a2b" {
			t.Errorf("claim %+v, error %v; want the first signer's claim", claim, err)
		}
		if claim, err := r.Take(t.Context(), "other-0", now); err != nil || claim.Holder == "other-0" {
			t.Errorf("claim %+v, error %v; want the loser to see that it lost", claim, err)
		}
		h.Fault(secretmanager.Fault{Mode: secretmanager.FaultStale})
	}
}

func TestProvingWhatCannotBeReadLeavesNoVersions(t *testing.T) {
	r, h, c := newRing(t)
	h.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "AccessSecretVersion"})
	for range 3 {
		if err := r.Prove(t.Context()); !errors.Is(err, custody.ErrDenied) {
			t.Errorf("error %v, want denied", err)
		}
	}
	h.Heal()
	if v, err := c.Versions(t.Context(), r.ProofID()); err != nil || len(v) != 0 {
		t.Errorf("versions %v (%v), want none", v, err)
	}
}

func TestErrorsHoldNoPayload(t *testing.T) {
	r, h, _ := newRing(t)
	for _, mode := range []secretmanager.FaultMode{secretmanager.FaultTorn, secretmanager.FaultDeny, secretmanager.FaultUnavailable} {
		h.Fault(secretmanager.Fault{Mode: mode, Method: "AddSecretVersion"})
		err := r.Keep(t.Context(), someKeys())
		h.Heal()
		if err == nil {
			t.Fatalf("%s: no error", mode)
		}
		for _, secret := range []string{"hvs.root", "share 0", "share 4"} {
			if strings.Contains(err.Error(), secret) {
				t.Errorf("%s: the error %v holds a key", mode, err)
			}
		}
	}
}

func TestAllSharesReturnsEnabledVersionsNewestFirst(t *testing.T) {
	r, _, _ := newRing(t)
	for i, payloads := range [][]string{{"a1", "a2", "a3", "a4", "a5"}, {"b1", "b2"}} {
		for _, payload := range payloads {
			if err := r.Put(t.Context(), r.Share(i), []byte(payload)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, version := range []string{"2", "5"} {
		if err := r.Disable(t.Context(), r.Share(0), version); err != nil {
			t.Fatal(err)
		}
	}
	shares, err := r.AllShares(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprintf("%s", shares), "[a4 b2 a3 b1 a1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
