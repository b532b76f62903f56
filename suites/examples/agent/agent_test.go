package agent_test

import (
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"example.org/vault-tests/shop"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestShop(t *testing.T) {
	vault := vaulttest.Start(t, vaulttest.Options{RecoveryTimeout: 20 * time.Second})

	t.Run("survives failovers", func(t *testing.T) {
		request := shop.Deploy(t, vault, vault.ServiceAddress)
		for _, fault := range []vaulttest.Fault{vaulttest.KillActive, vaulttest.DrainActive, vaulttest.PartitionActive} {
			NewWithT(t).Expect(vault.Inject(t, fault, request)).To(vaulttest.ResumeWithin(5 * time.Second))
		}
	})

	// A bug that only a fault reveals: the application looks up the active pod once, when it starts.
	t.Run("fails if it caches the leader", func(t *testing.T) {
		g := NewWithT(t)
		leader, err := vault.Target.Active(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		request := shop.Deploy(t, vault, "https://"+net.JoinHostPort(leader.Pod.Status.PodIP, "8200"))
		g.Expect(vault.Inject(t, vaulttest.PartitionActive, request)).NotTo(vaulttest.ResumeWithin(5 * time.Second))
	})
}
