package restore

import (
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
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
