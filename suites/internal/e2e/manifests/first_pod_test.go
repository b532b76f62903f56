//go:build e2e

package manifests

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

// TestFirstPod leaves Vault to the manifests' sidecar, applies them again, and empties the first pod's volume.
func TestFirstPod(t *testing.T) {
	for sidecar, want := range map[string]expect.Result{
		"initializes-once":  expect.Passes("REH-07"),
		"initializes-again": expect.Fails("REH-07", "initialized-again"),
		"reads-placeholder": expect.Fails("REH-07", "apply-replaces-keys").Naming("Secret vault-keys"),
	} {
		t.Run(sidecar, func(t *testing.T) {
			g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
			path := values{Namespace: "first-pod", Replicas: 3, Sidecar: sidecar}.file(t)
			written := run(t, "failover", "--manifests", path, "--run-checks", "REH-01,REH-07", "--artifacts", artifacts).Report(artifacts)
			g.Expect(expect.Verify(written, expect.Passes("REH-01"), want)).To(Succeed())
			g.Expect(written.Substitutions).NotTo(ContainElement(HaveField("Change", "vaultproof unseals restarted pods")))
			if sidecar == "initializes-once" {
				g.Expect(written.Promises).To(ContainElement(And(HaveField("Name", report.Reunseal), HaveField("Status", report.Held))))
			}
			requireRemoved(t, "first-pod")
		})
	}
}
