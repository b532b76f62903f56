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
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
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

func TestNamedTakesTheNamesOfTheFlag(t *testing.T) {
	g, active := NewWithT(t), target.PodState{Pod: corev1.Pod{Name: "vault-1"}}
	now := faulttest.State{Active: active, Pods: []target.PodState{active, {Pod: corev1.Pod{Name: "vault-2"}}}}
	g.Expect(Named("process-stop")(now)).To(Equal(&fault.ProcessStop{Pod: "vault-1", Duration: fault.LongestDuration}))
	g.Expect(refusalOf(Named("pod-delete"))).To(Succeed())
	g.Expect(refusalOf(Named("zone"))).To(MatchError(ContainSubstring(`unknown fault "zone": choose from all-pods-delete,`)))
	g.Expect(KillActive(now)).To(Equal(&fault.ProcessKill{Pod: "vault-1"}))
	g.Expect(DeleteActive(now)).To(Equal(&fault.PodDelete{Pod: "vault-1"}))
	g.Expect(RestartAll(now)).To(Equal(&fault.AllPodsDelete{Pods: []string{"vault-2", "vault-1"}}))
}

func TestUnreachableClosesPortForwards(t *testing.T) {
	var blocked atomic.Bool
	blocked.Store(true)
	near, _ := net.Pipe()
	_, err := blockable{near, "Vault is unreachable", blocked.Load}.Write([]byte("GET"))
	NewWithT(t).Expect(err).To(MatchError("Vault is unreachable"))
}

func TestRevocationRefusesPathsThatTheTestDidNotCreate(t *testing.T) {
	g := NewWithT(t)
	own := &tenantState{mounts: []vaultclient.Mount{{Path: "auth/tenant-shop"}, {Path: "tenant-database/shop"}}}
	for name, choose := range map[string]Fault{
		"the zero value":      Tenant{}.RevokeTokens,
		"a literal":           Tenant{AuthMount: "kubernetes"}.RevokeTokens,
		"a longer name":       Tenant{AuthMount: "tenant-shop-eu", state: own}.RevokeTokens,
		"a relative path":     Tenant{AuthMount: "tenant-shop/../kubernetes", state: own}.RevokeTokens,
		"another's databases": revokeLeases([]Tenant{{DatabaseCreds: "database/creds/app", state: own}}),
	} {
		_, err := choose(faulttest.State{})
		g.Expect(err).To(MatchError(ContainSubstring("unmodified result of Vault.Tenant")), name)
	}
	chosen, err := Tenant{AuthMount: "tenant-shop", state: own}.RevokeTokens(faulttest.State{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(chosen.Target()).To(Equal("tenant-shop"))
}
