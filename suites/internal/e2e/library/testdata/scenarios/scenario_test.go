package scenarios

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func init() { vaulttest.RegisterFlags() }

func TestKillWhileAZoneIsLost(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	result := vault.Inject(t, vaulttest.Overlap(vaulttest.LoseStandbyZone, vaulttest.KillActive), nil)
	g.Expect(result).To(vaulttest.RecoverWithin(time.Minute))
	g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
}

func TestNetworkChaosFromAFile(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	result := vault.Inject(t, vaulttest.ChaosFile("testdata/partition.yaml"), nil)
	g.Expect(result).To(vaulttest.RecoverWithin(25 * time.Second))
	g.Expect(result).To(vaulttest.KeepPromises(report.Routing, report.Writes))
}

func TestTenant(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	tenant := vault.Tenant(t, "compiled")
	g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "price", map[string]any{"eur": 42})).NotTo(gomega.BeNil())
}

func TestDrainDuringAKeyStoreOutage(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	result := vault.Inject(t, vaulttest.Overlap(vaulttest.KeyStoreOutage, vaulttest.DrainActive), nil)
	g.Expect(result.Sealed).To(gomega.HaveLen(1), "the new pod stays sealed")
	g.Expect(result).To(vaulttest.RecoverWithin(30*time.Second), "the other pods serve the clients")
	g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes), "it unseals when the store returns")
}

func TestFlappingLink(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	result := vault.Inject(t, vaulttest.Repeat(vaulttest.LoseStandbyZone, 10, 6*time.Second), nil)
	g.Expect(result.LeaderChanges).To(gomega.BeZero())
	g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
}

func TestRotationDuringAPartition(t *testing.T) {
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
	result := vault.Inject(t, vaulttest.Overlap(vaulttest.PartitionActive, vaulttest.RotateCertificate), nil)
	g.Expect(result).To(vaulttest.RecoverWithin(30 * time.Second))
	g.Expect(result).To(vaulttest.KeepPromises(report.Routing, report.Writes))
}

func TestStackInItsOwnNamespace(t *testing.T) {
	config := corev1apply.ConfigMap("vault-config", "").WithData(map[string]string{"extra.hcl": `max_lease_ttl = "900h"`})
	settings := &vaulttest.Settings{CPU: "250m", Memory: "2Gi", Patches: []runtime.ApplyConfiguration{config}}
	g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.Options{Namespace: "payments", Settings: settings})
	g.Expect(vault.Target.Namespace).To(gomega.Equal("payments"))
	g.Expect(vault.Target.ConfigFiles(t.Context())).To(gomega.ContainElement(gomega.ContainSubstring("900h")))
	result := vault.Inject(t, vaulttest.StepDownActive, nil)
	g.Expect(result.LeaderChanges).To(gomega.BeNumerically(">=", 1))
}
