package main

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// newAutoUnsealPod returns a pod with a gcpckms seal that has not started. The test must run in testnet.Isolated.
func newAutoUnsealPod(t *testing.T) (*rig, *pod) {
	t.Helper()
	r := newRig(t, 1)
	r.GrantSeal("vault", "vault")
	p := r.pods[0]
	p.Configure(secretmanagertest.SealStanza)
	p.env = append(r.SealEnv("vault", "vault"), "VAULTPROOF_AUTO_UNSEAL=true")
	p.extra = []string{"-kms-key", secretmanagertest.SealKey}
	return r, p
}

func provisioned(s status.Status) bool { return ready(s) && s.Provisioned }

func explains(state string, words ...string) func(status.Status) bool {
	return func(s status.Status) bool {
		return s.State == state && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(s.Why, word) })
	}
}

func (p *pod) restartVault() {
	p.Kill()
	p.startVault()
}

func TestAutoUnsealLifeCycle(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		r, p := newAutoUnsealPod(t)
		p.startVault()
		p.startSidecar()
		p.await("provisioned", settle, provisioned)
		root := p.Client(r.secret(r.Ring.Root()))
		must(t, root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
		recoveryKeys := r.rekey(p, true)
		p.wantKeys(status.KeysInvalid, "neither generate a root token")
		r.store(recoveryKeys)
		p.wantKeys(status.KeysVerified, "")
		r.wantRawDeviceRefused(t, p, root, "-kms-key", secretmanagertest.SealKey)

		for mode, diagnosis := range map[secretmanager.FaultMode]func(status.Status) bool{
			secretmanager.FaultUnavailable: explains("waiting", "Cloud KMS is unreachable"),
			secretmanager.FaultDeny:        explains("blocked", "lacks a permission", "roles/cloudkms.viewer"),
		} {
			must(t, r.Admin.SetFaults(t.Context(), secretmanager.Fault{Mode: mode, KMS: true}))
			p.restartVault()
			waiting := p.await("diagnosed as "+string(mode), settle, diagnosis)
			if !waiting.AwaitsStart || p.Process().Exited() {
				t.Errorf("%s: Vault was started without its key: %+v", mode, waiting)
			}
		}

		// The data still needs the first version, because no leader has seen the second.
		first := secretmanager.KeyVersionName(secretmanagertest.SealKey, 1)
		r.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey, Versions: 2, Disabled: []int{1}})
		r.Heal()
		p.await("diagnosed as disabled", settle, explains("blocked", "is disabled", first))
		r.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey})
		p.await("unsealed with the enabled version", settle, provisioned)
		_, err := root.Sys().GetMount("kv")
		must(t, err)

		// From here on, the pod cannot read the recovery keys.
		r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Secret: "vault-unseal-share-*"})
		must(t, root.Sys().Seal())
		testutil.Eventually(t, "the sidecar stops the sealed Vault", p.Process().Exited)
		p.restartVault()
		p.await("unsealed after its restart", settle, provisioned)

		p.wantKeys(status.KeysNotVerified, "denied")
		versions, err := r.Store.Versions(t.Context(), r.Ring.Root())
		must(t, err)
		testutil.WantError(t, "a rotation without the keys", p.rotate(), "grant it")
		key, err := root.Sys().KeyStatus()
		must(t, err)
		after, err := r.Store.Versions(t.Context(), r.Ring.Root())
		must(t, err)
		if key.Term != 1 || len(after) != len(versions) {
			t.Error("the refused rotation changed the encryption key or generated a root token")
		}

		must(t, root.Auth().Token().RevokeOrphan(root.Token()))
		breakGlass := func(more ...string) error {
			flags := slices.Concat(p.connectArgs(), []string{"-kms-key", secretmanagertest.SealKey}, more)
			return breakglass.Main(t.Context(), flags, func(string) (string, bool) { return "", false }, slog.New(slog.DiscardHandler))
		}
		testutil.WantError(t, "break-glass without the keys", breakGlass(), "--keys-file")
		must(t, breakGlass("-keys-file", testutil.WriteFile(t, r.Path("keys"), strings.Join(recoveryKeys[2:], "\n"))))
		_, err = p.Client(r.secret(r.Ring.Root())).Sys().GetMount("kv")
		must(t, err)
	})
}

func TestAutoUnsealInitializationContinuesFromSavedKeys(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		r, p := newAutoUnsealPod(t)
		r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "AddSecretVersion", Secret: r.Ring.Share(4)})
		p.startVault()
		p.startSidecar()
		p.await("storing its keys", settle, explains("initialised", "not ready until"))
		testutil.Eventually(t, "Vault becomes active", p.Active)
		p.awaitProbe(t, http.StatusServiceUnavailable)
		// The root token is in the key store already, so a client can write.
		root := r.secret(r.Ring.Root())
		must(t, p.Client(root).Sys().Mount("early", &api.MountInput{Type: "kv"}))
		marker, err := os.ReadFile(filepath.Join(p.markers(), "fresh"))
		must(t, err)
		if strings.Contains(string(marker), root) {
			t.Error("the marker contains the root token in plaintext")
		}

		must(t, p.stop())
		r.Heal()
		p.restartVault()
		p.startSidecar()
		p.await("provisioned", settle, provisioned)
		p.awaitProbe(t, http.StatusOK)
		_, err = p.Client(root).Sys().GetMount("early")
		must(t, err)
	})
}

func TestAutoUnsealKeepsStorageWhoseKeysWereLost(t *testing.T) {
	testnet.Isolated(t, func(t *testing.T) {
		r, p := newAutoUnsealPod(t)
		p.kubelet()
		p.startVault()
		// The sidecar marks the storage, and then fails to initialize Vault.
		r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Secret: r.Ring.ProofID()})
		p.startSidecar()
		p.await("verifying the key store", settle, explains("uninitialised", "denied"))
		must(t, r.Admin.SetFaults(t.Context(), secretmanager.Fault{Mode: secretmanager.FaultDeny, KMS: true}))
		p.await("unable to initialize", settle, explains("init-claimed", "Cloud KMS"))
		must(t, p.stop())
		r.Heal()
		_, err := p.Client("").Sys().Init(&api.InitRequest{RecoveryShares: 1, RecoveryThreshold: 1})
		must(t, err)

		p.startSidecar()
		p.await("provisioned", settle, provisioned)
		kept, err := filepath.Glob(filepath.Join(p.Data(), "abandoned-*", "vault.db"))
		must(t, err)
		if len(kept) != 1 {
			t.Errorf("the storage of the other client is in %v, want one directory", kept)
		}
	})
}
