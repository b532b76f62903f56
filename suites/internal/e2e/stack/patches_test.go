//go:build e2e

package e2e

import (
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// This patch replaces no pod, which saves two rollouts. The test gitops patches pods and the configuration.
func TestPatchesOnKind(t *testing.T) {
	g := NewWithT(t)
	patches := testutil.WriteFile(t, filepath.Join(t.TempDir(), "stack.yaml"),
		`patches: [{target: {kind: CronJob}, patch: "spec: {failedJobsHistoryLimit: 42}"}]`)
	up := func(flags ...string) (limit int32) {
		args := []string{"up", "--cluster", harness.Cluster(), "--images", harness.Images(), "--artifacts", harness.Reports(t)}
		harness.Command(t, append(args, flags...)...).MustSucceed()
		cronJobs := harness.Client(t).BatchV1().CronJobs(stack.DefaultNamespace)
		drill, err := cronJobs.Get(t.Context(), "vault-restore-drill", metav1.GetOptions{})
		harness.Must(t, err)
		return *drill.Spec.FailedJobsHistoryLimit
	}
	g.Expect(up("--patches", patches)).To(BeEquivalentTo(42))
	g.Expect(up()).NotTo(BeEquivalentTo(42))
}
