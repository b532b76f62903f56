package vaulttest_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// Deploy the hardened Vault on a local kind cluster, and certify it with three faults.
func Example() {
	_ = func(t *testing.T) {
		vault := vaulttest.Start(t, vaulttest.Options{})
		vault.Certify(t, "quick")
	}
}

// Run your rendered manifests on kind instead of the hardened Vault.
func ExampleStart() {
	_ = func(t *testing.T) {
		vault := vaulttest.Start(t, vaulttest.Options{Manifests: "testdata/vault.yaml"})
		vault.Certify(t, "failover")
	}
}

// Share one Vault between the tests of a package. The first function is its TestMain.
func ExampleMain() {
	_ = func(m *testing.M) {
		os.Exit(vaulttest.Main(m, vaulttest.Options{}))
	}
	_ = func(t *testing.T) {
		vaulttest.Shared(t).Certify(t, "smoke")
	}
}

// Audit a Vault that already runs in your cluster. This profile only reads.
func ExampleVault_Certify() {
	_ = func(t *testing.T) {
		vault := vaulttest.Start(t, vaulttest.Options{Context: "staging", TargetFile: "testdata/staging.yaml"})
		vault.Certify(t, "audit")
	}
}

// Create a tenant, and write a secret with its client.
func ExampleVault_Tenant() {
	_ = func(t *testing.T) {
		shop := vaulttest.Start(t, vaulttest.Options{}).Tenant(t, "shop")
		_, err := shop.Client.KVv2(shop.KV).Put(t.Context(), "database", map[string]any{"user": "shop"})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Take your image, with dynamic PostgreSQL credentials, through the faults. This one is meant to restart.
func ExampleVault_Verify() {
	_ = func(t *testing.T) {
		manifest, err := os.ReadFile("testdata/orders.yaml")
		if err != nil {
			t.Fatal(err)
		}
		vault := vaulttest.Start(t, vaulttest.Options{})
		vault.LoadImage(t, "orders:test")
		tenant := vault.TenantWith(t, "orders", vaulttest.TenantOptions{PostgreSQL: true})

		vault.Verify(t, vaulttest.App{
			Tenant: tenant, Manifest: string(manifest),
			Pod: "deployment/orders", Port: 8080, Paths: []string{"/orders"},
			Allow: []vaulttest.Problem{vaulttest.Restarted},
		})
	}
}

// Kill the active Vault while your code sends requests.
func ExampleVault_Inject() {
	_ = func(t *testing.T) {
		vault := vaulttest.Start(t, vaulttest.Options{})
		shop := vault.Tenant(t, "shop")

		result := vault.Inject(t, vaulttest.KillActive, func(ctx context.Context) error {
			_, err := shop.Client.KVv2(shop.KV).Put(ctx, "database", map[string]any{"user": "shop"})
			return err
		})

		g := gomega.NewWithT(t)
		g.Expect(result).To(vaulttest.RecoverWithin(10 * time.Second))
		g.Expect(result).To(vaulttest.KeepPromises())
	}
}

// Run your own image in a tenant's namespace, and keep Vault sealed for 30 seconds.
func ExampleVault_Run() {
	_ = func(t *testing.T) {
		manifests, err := os.ReadFile("testdata/shop.yaml")
		if err != nil {
			t.Fatal(err)
		}
		vault := vaulttest.Start(t, vaulttest.Options{})
		shop := vault.Tenant(t, "shop")
		vault.LoadImage(t, "shop:test")
		vault.Apply(t, shop.Namespace, string(manifests))
		address := vault.Forward(t, shop.Namespace, "deployment/shop", 8080)

		sealed := vaulttest.Scenario{Fault: vaulttest.SealAll, Hold: 30 * time.Second}
		result := vault.Run(t, sealed, vaulttest.Get("http://"+address+"/orders"))

		gomega.NewWithT(t).Expect(result).To(vaulttest.ResumeWithin(5 * time.Second))
	}
}

// A standby's zone is lost, and then the active pod is killed. Without an application, the result describes Vault.
// OptionsFromFlags requires a call of RegisterFlags in an init function.
func ExampleOverlap() {
	_ = func(t *testing.T) {
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
		result := vault.Inject(t, vaulttest.Overlap(vaulttest.LoseStandbyZone, vaulttest.KillActive), nil)
		g.Expect(result).To(vaulttest.RecoverWithin(time.Minute))
		g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes))
	}
}

// Inject your own NetworkChaos. This file partitions the active pod from the standbys for 30 seconds:
//
//	apiVersion: chaos-mesh.org/v1alpha1
//	kind: NetworkChaos
//	metadata: {name: incident-4711}
//	spec:
//	  action: partition
//	  direction: both
//	  duration: 30s
//	  mode: all
//	  selector: {labelSelectors: {vault-active: "true"}}
//	  target:
//	    mode: all
//	    selector: {labelSelectors: {vault-active: "false"}}
func ExampleChaosFile() {
	_ = func(t *testing.T) {
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
		result := vault.Inject(t, vaulttest.ChaosFile("testdata/partition.yaml"), nil)
		g.Expect(result).To(vaulttest.RecoverWithin(25 * time.Second))
		g.Expect(result).To(vaulttest.KeepPromises(report.Routing, report.Writes))
	}
}

// The active pod's node is drained while Secret Manager is down.
func ExampleKeyStoreOutage() {
	_ = func(t *testing.T) {
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
		result := vault.Inject(t, vaulttest.Overlap(vaulttest.KeyStoreOutage, vaulttest.DrainActive), nil)
		g.Expect(result.Sealed).To(gomega.HaveLen(1), "the new pod stays sealed")
		g.Expect(result).To(vaulttest.RecoverWithin(30*time.Second), "the other pods serve the clients")
		g.Expect(result).To(vaulttest.KeepPromises(report.Reunseal, report.Writes), "it unseals when the store returns")
	}
}

// A standby's link flaps ten times, which must not depose the leader.
func ExampleRepeat() {
	_ = func(t *testing.T) {
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
		result := vault.Inject(t, vaulttest.Repeat(vaulttest.LoseStandbyZone, 10, 6*time.Second), nil)
		g.Expect(result.LeaderChanges).To(gomega.BeZero())
		g.Expect(result).To(vaulttest.KeepPromises(report.Writes))
	}
}

// The certificate is replaced while the active pod is partitioned from the others.
func ExampleRotateCertificate() {
	_ = func(t *testing.T) {
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.OptionsFromFlags(t))
		result := vault.Inject(t, vaulttest.Overlap(vaulttest.PartitionActive, vaulttest.RotateCertificate), nil)
		g.Expect(result).To(vaulttest.RecoverWithin(30 * time.Second))
		g.Expect(result).To(vaulttest.KeepPromises(report.Routing, report.Writes))
	}
}

// Deploy the stack to its own namespace on kind, with other sizes and a patch of Vault's configuration.
func ExampleSettings() {
	_ = func(t *testing.T) {
		config := corev1apply.ConfigMap("vault-config", "").WithData(map[string]string{"extra.hcl": `max_lease_ttl = "900h"`})
		settings := &vaulttest.Settings{CPU: "250m", Memory: "2Gi", Patches: []runtime.ApplyConfiguration{config}}
		g, vault := gomega.NewWithT(t), vaulttest.Start(t, vaulttest.Options{Namespace: "payments", Settings: settings})
		g.Expect(vault.Target.Namespace).To(gomega.Equal("payments"))
		g.Expect(vault.Target.ConfigFiles(t.Context())).To(gomega.ContainElement(gomega.ContainSubstring("900h")))
		result := vault.Inject(t, vaulttest.StepDownActive, nil)
		g.Expect(result.LeaderChanges).To(gomega.BeNumerically(">=", 1))
	}
}
