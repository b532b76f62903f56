package vaulttest

import (
	"net"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestRestartingFaultsTakeTheActivePodLast(t *testing.T) {
	g, now := NewWithT(t), faulttest.State{Vault: &target.Target{}}
	for _, name := range []string{"vault-0", "vault-1", "vault-2"} {
		now.Pods = append(now.Pods, target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}})
	}
	now.Active = now.Pods[1]
	_, err := SealAll(now)
	g.Expect(err).To(MatchError(fault.ErrUnavailable), "without the sidecar")

	now.Vault.SidecarContainer = "bootstrap"
	for _, choose := range []Fault{SealAll, RollingRestart} {
		chosen, err := choose(now)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(chosen.Target()).To(Equal("vault-0, vault-2, vault-1"))
		g.Expect(chosen.(fault.Terminator).Terminates(now.Active.Pod)).To(BeTrue())
	}
}

func TestUnreachableClosesPortForwards(t *testing.T) {
	var blocked atomic.Bool
	blocked.Store(true)
	near, _ := net.Pipe()
	_, err := blockable{near, "Vault is unreachable", blocked.Load}.Write([]byte("GET"))
	NewWithT(t).Expect(err).To(MatchError("Vault is unreachable"))
}
