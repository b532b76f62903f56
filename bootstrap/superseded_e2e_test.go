//go:build e2e

package main

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestTwoVaultsWithCloudKMS(t *testing.T) {
	testprogram.Vault(t)
	testnet.Isolated(t, func(t *testing.T) { testOnlyOneVaultServes(t, true) })
}

func TestTwoVaultsAfterCloningWithCloudKMS(t *testing.T) {
	testprogram.Vault(t)
	testnet.Isolated(t, func(t *testing.T) { testAClone(t, true) })
}

// A restore during an outage of the key store stops the Vault that it names when the key store recovers.
func TestTwoVaultsAfterAnOutage(t *testing.T) {
	testprogram.Vault(t)
	r, old, restored := newSites(t, false)
	old.start()
	old.await("having taken a snapshot", settle, tookSnapshot)
	restored.start()
	restored.await("empty", settle, explains("waiting", "restore a snapshot"))
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Method: "AddSecretVersion"})
	must(t, restored.restoreLatest(t, "-supersede", old.name()))
	restored.await("reporting both Vaults", settle, warns(status.SecondVault, "--supersede "+old.name()))
	NewWithT(t).Expect(old.Active()).To(BeTrue())

	r.Heal()
	old.awaitSuperseded(restored, true)
	restored.await("serving", settle, servesAlone)
}
