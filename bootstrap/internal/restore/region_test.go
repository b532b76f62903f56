package restore

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The sidecar wipes an interrupted restore without the claim, and then does not initialize the empty Vault.
func TestInterruptedRestoreIsRepeatedWhileARegionIsDown(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	p := r.pods[0]
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultRegionDown, Region: "first"},
		secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Method: "AccessSecretVersion", Secret: r.Ring.ClaimID()})

	crashAt(t, attempt(r, store, taken.Name), "restore-before-load")
	p.await("open-restore-broken")
	p.await("empty-uninspected")

	must(t, attempt(r, store, taken.Name).run(t.Context()))
	p.await("open-active")
	holds(t, p, r.secret(r.Ring.Root()))
	clean(t, r)
}

func TestAFailedRestoreSupersedesNothing(t *testing.T) {
	t.Parallel()
	r, store, taken := disaster(t, 1)
	const original = "vault@0000000a"
	must(t, r.Operator().Delete(t.Context(), r.Ring.ClaimID()))
	_, err := r.Ring.Sign(t.Context(), keys.Claim{Holder: "vault-0." + original, Phase: keys.Stored})
	must(t, err)
	named := func() *restore {
		a := attempt(r, store, taken.Name)
		a.user, a.named = keys.User{Ring: r.Ring, Holder: "vault-0.vault@0000000b"}, []string{original}
		return a
	}
	superseded := func() bool {
		history, err := r.Ring.ReadHistory(t.Context())
		must(t, err)
		return history.Outdated(original, time.Now())
	}

	nameless := attempt(r, store, taken.Name)
	nameless.unidentified = kube.ErrAbsent
	testutil.WantError(t, "without the Kubernetes API", nameless.run(t.Context()), "--kube-token-file")

	crashAt(t, named(), "restore-after-upload")
	r.pods[0].await("empty-keys-exist")
	if superseded() {
		t.Fatal("a restore that failed has superseded the original")
	}
	must(t, named().run(t.Context()))
	if !superseded() {
		t.Error("the repeated restore has not superseded the original")
	}
}
