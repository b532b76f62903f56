//go:build e2e

package main

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestTwoVaultsWithCloudKMS(t *testing.T) {
	testprogram.Vault(t)
	testnet.Isolated(t, func(t *testing.T) { testOnlyOneVaultServes(t, true) })
}

// A restore during an outage of the key store stops no Vault that is running.
func TestTwoVaultsAfterAnOutage(t *testing.T) {
	testprogram.Vault(t)
	r, old, restored := newSites(t, false)
	old.start()
	old.await("having taken a snapshot", settle, tookSnapshot)
	restored.start()
	restored.await("empty", settle, explains("waiting", "restore a snapshot"))
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Method: "AddSecretVersion"})
	must(t, restored.restoreLatest(t))

	r.Heal()
	restored.await("reporting both Vaults", settle, explains("blocked", "is running", "--supersede "+old.name()))
	NewWithT(t).Expect(old.Active()).To(BeTrue())
	must(t, restored.takeOver(restored.token, old.name()))
	old.awaitSuperseded(restored, true)
	restored.await("serving", settle, serves)
}
