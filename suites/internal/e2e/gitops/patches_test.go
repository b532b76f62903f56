//go:build e2e

package gitops

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/stack"
)

// This patch replaces no pod, which saves two rollouts. The other tests patch the pods and Vault's configuration.
func TestPatchesOnKind(t *testing.T) {
	g := NewWithT(t)
	patches := testutil.WriteFile(t, filepath.Join(t.TempDir(), "stack.yaml"),
		`patches: [{target: {kind: CronJob}, patch: "spec: {failedJobsHistoryLimit: 42}"}]`)
	up := func(flags ...string) (limit string) {
		args := []string{"up", "--cluster", harness.Cluster(), "--images", harness.Images(), "--artifacts", harness.Reports(t)}
		harness.Command(t, append(args, flags...)...).MustSucceed()
		return kubectl(t, "get", "-n", stack.DefaultNamespace, "cronjob", "vault-restore-drill",
			"-o", "jsonpath={.spec.failedJobsHistoryLimit}")
	}
	g.Expect(up("--patches", patches)).To(Equal("42"))
	g.Expect(up()).NotTo(Equal("42"))
}
