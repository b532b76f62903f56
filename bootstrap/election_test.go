package main

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// The supervisor's reloads must reach Raft in each release of Vault, and the sidecar's test must reach its port.
// `make figures` measures what they save.
func TestFollowersOfASilentLeaderCheckTheirTimers(t *testing.T) {
	for name, binary := range map[string]func(testing.TB) string{"new": testprogram.Vault, "old": testprogram.OldVault} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			g, r := NewWithT(t), newRig(t, 3)
			if binary(t) == "" {
				t.Skip("set " + testprogram.OldVaultEnv)
			}
			for _, p := range r.pods {
				must(t, os.Remove(p.container.Path("/bin/vault")))
				must(t, os.Symlink(binary(t), p.container.Path("/bin/vault")))
				p.env = []string{"VAULT_CLUSTER_ADDR=https://" + p.ClusterAddr, "VAULT_K8S_POD_NAME=" + p.Name}
				p.startVault()
				p.startSidecar()
			}
			r.pods[0].await("provisioned", settle, ready)
			g.Eventually(r.voters, settle, "500ms").Should(HaveLen(len(r.pods)))
			leader := r.active()
			survivors := []*pod{r.pods[(indexOf(r, leader)+1)%3], r.pods[(indexOf(r, leader)+2)%3]}
			reloads := func(p *pod) int {
				log, err := os.ReadFile(p.Log())
				must(t, err)
				return strings.Count(string(log), "reloaded raft config")
			}
			before := []int{reloads(survivors[0]), reloads(survivors[1])}

			servesRaft := func() bool { return raftPeer(t, leader).ServesRaft(t.Context(), time.Second) }
			g.Eventually(servesRaft, settle).Should(BeTrue())

			frozen := time.Now()
			must(t, leader.Process().Signal(syscall.SIGSTOP))
			g.Eventually(func() bool { return survivors[0].Active() || survivors[1].Active() }, settle, "20ms").Should(BeTrue())
			t.Logf("a successor was active after %s", time.Since(frozen).Round(time.Millisecond))
			for i, p := range survivors {
				g.Eventually(reloads, settle).WithArguments(p).Should(BeNumerically(">", before[i]), p.Name)
			}
			g.Expect(servesRaft()).To(BeFalse(), "the kernel still accepts connections for a frozen Vault")
		})
	}
}

// raftPeer returns a client for the port that precedes the pod's cluster port, as Vault's API port does in a pod.
func raftPeer(t *testing.T, p *pod) *vault.Client {
	cluster := netip.MustParseAddrPort(p.ClusterAddr)
	peer, err := vault.NewPeer(fmt.Sprintf("https://%s:%d", cluster.Addr(), cluster.Port()-1), p.rig.Path("ca.crt"))
	must(t, err)
	return peer
}
