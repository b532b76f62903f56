package restore

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// The snapshot precedes a key rotation, and the pod cannot read the recovery keys.
func TestRestoreWithCloudKMS(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		r := newRig(t, 1)
		p := r.pods[0]
		key, err := kms.Dial(t.Context(), r.PrepareSeal(), secretmanagertest.SealKey)
		must(t, err)
		defer key.Close()
		r.key, r.sealEnv = key, r.SealEnv("vault", "vault")
		p.Configure(secretmanagertest.SealStanza)
		store, taken := r.loseData(t)
		r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Secret: "vault-unseal-share-*"})

		withShamir := attempt(r, store, taken.Name)
		withShamir.key = nil
		testutil.WantError(t, "a Shamir stack", withShamir.run(t.Context()), "the same seal")
		r.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey, Versions: 2, Disabled: []int{1}})
		err = attempt(r, store, taken.Name).run(t.Context())
		testutil.WantError(t, "a disabled version", err, secretmanager.KeyVersionName(secretmanagertest.SealKey, 1))
		if errors.Is(err, ErrForeign) {
			t.Errorf("a snapshot that needs a disabled version counts as another Vault's: %v", err)
		}
		r.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey})

		// Up to the upload, the sidecar wipes the temporary Vault.
		for _, moment := range []string{"restore-after-init", "restore-before-load"} {
			crashAt(t, attempt(r, store, taken.Name), moment)
			emptied(t, p)
		}
		// Afterward, clients could reach the data, so the sidecar completes the restore.
		loading := p.Process()
		crashAt(t, attempt(r, store, taken.Name), "restore-loaded")
		p.await("open-active")
		if !loading.Exited() {
			t.Error("Vault was not restarted after it loaded the snapshot, so no peer could join it")
		}
		holds(t, p, r.secret(r.Ring.Root()))
		clean(t, r)

		p.stopSidecar()
		p.Kill()
		p.empty()
		p.startVault()
		p.startSidecar()
		p.await("empty-keys-exist")
		must(t, attempt(r, store, taken.Name).run(t.Context()))
		p.await("open-active")
		holds(t, p, r.secret(r.Ring.Root()))
		clean(t, r)
	})
}

// container implements sidecar.Container. Only the sidecar calls it.
type container struct {
	pod               *pod
	waiting, unsealed bool
}

func (c *container) AwaitsStart() bool { return c.waiting }
func (c *container) WasUnsealed() bool { return c.unsealed }
func (c *container) Unsealed() error   { c.unsealed = true; return nil }

func (c *container) Restart() error {
	c.pod.Kill()
	c.waiting = true
	return nil
}

func (c *container) Start() error {
	c.waiting, c.unsealed = false, false
	c.pod.startVault()
	return nil
}

func crashAt(t *testing.T, a *restore, moment string) {
	t.Helper()
	a.hit = func(reached string) {
		if reached == moment {
			panic(crashed{})
		}
	}
	defer func() {
		if cause := recover(); cause != (crashed{}) {
			t.Fatalf("the restore did not crash at %s: %v", moment, cause)
		}
	}()
	t.Log(a.run(t.Context()))
}
