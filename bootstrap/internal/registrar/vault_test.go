package registrar_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// settles bounds every wait, and is generous because the machine may be busy. A Vault that depended
// on the API server would wait longer. Package fence tests the latency of labels with a fake clock.
const settles = time.Minute

var (
	asActive  = map[string]string{registrar.Active: "true", registrar.Sealed: "false", registrar.Initialised: "true", registrar.PerfStandby: "false"}
	asStandby = map[string]string{registrar.Active: "false", registrar.Sealed: "false"}
)

// TestVault exercises a real Vault's registration with an intermittently available API server.
func TestVault(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.api.away(true)
	r.startSidecar()
	r.startVault()
	r.await("Vault responds, without the API server", settles, r.answers)

	init, err := r.client.Sys().Init(&api.InitRequest{SecretShares: 1, SecretThreshold: 1})
	must(t, err)
	r.client.SetToken(init.RootToken)
	key := init.KeysB64[0]
	unseal := func() {
		t.Helper()
		_, err := r.client.Sys().Unseal(key)
		must(t, err)
		r.becomesActive()
	}
	unseal()
	if got := r.api.labels(); len(got) != 0 {
		t.Errorf("labels %v while the API server is unreachable", got)
	}
	r.back(asActive)

	t.Run("step-down with the API server", func(t *testing.T) {
		before, activations := len(r.api.history()), r.activations()
		must(t, r.client.Sys().StepDown())
		r.await("two label changes", settles, func() bool { return len(r.api.history()) >= before+2 })
		r.becomesActive()
		r.await("labels", settles, func() bool { return r.api.has(asActive) })
		// False is published before Vault is active again, and true only after that.
		want := []written{{"false", activations}, {"true", activations + 1}}
		if got := r.api.history()[before:]; !slices.Equal(got, want) {
			t.Errorf("vault-active was written %+v, want %+v", got, want)
		}
	})
	t.Run("step-down without it", func(t *testing.T) {
		r.api.away(true)
		before := len(r.api.history())
		must(t, r.client.Sys().StepDown())
		r.await("Vault steps down", settles, func() bool { return r.memory.Said().Off() })
		r.back(asStandby) // well before it becomes active again
		r.api.away(true)
		r.becomesActive()
		if !r.api.has(asStandby) {
			t.Errorf("labels %v while the API server is unreachable", r.api.labels())
		}
		r.back(asActive)
		if h := r.api.history()[before:]; len(h) != 2 || h[0].value != "false" || h[1].value != "true" {
			t.Errorf("vault-active was written %v; want false, then true, and no more", h)
		}
	})
	t.Run("sidecar restarted", func(t *testing.T) {
		r.stopSidecar()
		r.api.set(map[string]string{registrar.Active: "false", registrar.Sealed: "true", registrar.Initialised: "false", registrar.PerfStandby: "true", registrar.Version: "0"})
		r.startSidecar()
		r.await("labels derived from Vault itself", settles, func() bool { return r.api.has(asActive) && r.api.labels()[registrar.Version] != "0" })
		if n := r.memory.Said().Seq; n != 0 {
			t.Errorf("Vault made %d announcements; the test proves nothing", n)
		}
	})
	t.Run("stopped and started without the API server", func(t *testing.T) {
		took := r.stopVault()
		t.Logf("vault ended %s after SIGTERM", took.Round(time.Millisecond))
		r.await("sealed and standby", settles, func() bool { return r.api.has(map[string]string{registrar.Active: "false", registrar.Sealed: "true"}) })
		r.api.away(true)
		r.startVault()
		r.await("Vault responds, without the API server", settles, r.answers)
		unseal()
		r.back(asActive)
	})
	t.Run("killed", func(t *testing.T) {
		r.vault.Kill()
		r.await("no longer labelled active", settles, func() bool { return r.api.has(map[string]string{registrar.Active: "false"}) })
		r.startVault()
		r.await("Vault responds", settles, r.answers)
		unseal()
		r.await("labels", settles, func() bool { return r.api.has(asActive) })
	})
}

// Without the registrar, the same unresponsive API server keeps Vault from starting.
func TestVaultWithoutRegistrar(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.api.away(true)
	r.direct()
	r.startVault()
	r.await("a request from Vault to the API server", settles, func() bool { return r.api.pendingRequests() > 0 })
	if testutil.Within(5*time.Second, r.answers) {
		t.Error("Vault responds although its API server does not, so TestVault proves nothing")
	}
}

// becomesActive waits until Vault serves as the active node.
func (r *rig) becomesActive() {
	r.T.Helper()
	r.await("Vault announces that it becomes active", settles, func() bool { return r.memory.Said().On() })
	r.await("Vault is active", settles, r.active)
}

// back lets the API server respond again, and waits for the labels.
func (r *rig) back(want map[string]string) {
	r.T.Helper()
	r.api.away(false)
	began := time.Now()
	r.await("labels after the API server is back", settles, func() bool { return r.api.has(want) })
	r.T.Logf("labels right %s after the API server was back", time.Since(began).Round(time.Millisecond))
}
