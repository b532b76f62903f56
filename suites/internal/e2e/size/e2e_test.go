//go:build e2e

package size

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

const maxMemory = 300 << 20

// TestSize logs the durations for the manual, and does not assert them, because they depend on the machine.
func TestSize(t *testing.T) {
	t.Run("tenth", func(t *testing.T) { testSize(t, 100) })
	t.Run("reference", func(t *testing.T) { testSize(t, 1000) })
}

func testSize(t *testing.T, mounts int) {
	t.Run("fill", func(t *testing.T) {
		g := NewWithT(t)
		counts := fmt.Sprintf("mounts=%d,policies=%[1]d,entities=%d,leases=%d,data=%dMB", mounts, 2*mounts, 20*mounts, mounts*3/10)
		for range 2 { // the second fill must add nothing
			r, _ := certify(t, "--cluster", harness.Cluster(), "--images", harness.Images(), "--fill", counts, "--run-checks", "ACT-01")
			g.Expect(r.Conditions).To(ContainElement(r.Target.Size.Synthetic))
			g.Expect(r.Target.Size.TotalMounts()).To(BeEquivalentTo(mounts))
			for q, want := range map[report.Quantity]int{
				report.Policies: mounts, report.Entities: 2 * mounts, report.Tokens: 20 * mounts, report.Data: 300_000 * mounts,
			} {
				g.Expect(r.Target.Size.Counts).To(HaveKeyWithValue(q, BeNumerically("~", want, want/10)))
			}
		}
	})
	t.Run("audit", func(t *testing.T) {
		g := NewWithT(t)
		r, memory := certify(t, "--kubeconfig", harness.Kubeconfig(), "--profile", "audit", "--token-file", auditToken(t))
		g.Expect(r.Verdict).To(Equal(report.Certified), "%q", r.Reasons)
		g.Expect(r.Target.Size.TotalMounts()).To(BeEquivalentTo(mounts))
		g.Expect(memory).To(BeNumerically("<=", maxMemory))
	})
	t.Run("quick", func(t *testing.T) {
		g := NewWithT(t)
		r, memory := certify(t, "--kubeconfig", harness.Kubeconfig(), "--profile", "quick", "--budgets", generousBudgets(t))
		g.Expect(expect.Verify(r, expect.Each(expect.Passes, "BOOT-08 OPS-13 RES-02 RES-03 RES-05")...)).To(Succeed())
		g.Expect(r.Promises).NotTo(ContainElement(HaveField("Status", report.Violated)))
		g.Expect(memory).To(BeNumerically("<=", maxMemory))
	})
}

// generousBudgets returns a file of budgets with which only a hidden limit can fail a healthy Vault.
func generousBudgets(t testing.TB) (path string) {
	const budgets = `{ACT-05: 1m, ACT-07: 1m, ACT-08: 1m, RES-01: 1m, RES-02: 1m, RES-03: 1m, RES-05: 1m,
  RES-06: 1m, RES-07: 1m, RES-08: 2m, RES-11: 1m}`
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), "budgets.yaml"), budgets)
}

// certify returns the report and the peak memory in bytes.
func certify(t *testing.T, args ...string) (*report.Report, int64) {
	t.Helper()
	artifacts := harness.Reports(t, t.Name())
	run := harness.Command(t, append([]string{"certify", "--namespace", stack.DefaultNamespace, "--artifacts", artifacts}, args...)...)
	run.Cmd.Env = append(os.Environ(), "GOGC=100") // the default, which determines the peak memory
	started := time.Now()
	r := run.Run().Report(artifacts)
	usage, _ := run.Cmd.ProcessState.SysUsage().(*syscall.Rusage)
	t.Logf("%s in %s with %d MiB: %s", r.Verdict, time.Since(started).Round(time.Second), usage.Maxrss>>10, r.Target.Size)
	return r, usage.Maxrss << 10
}

// auditToken returns a file with a token that has only the documented policy.
func auditToken(t testing.TB) (path string) {
	t.Helper()
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: stack.DefaultNamespace})
	harness.Must(t, err)
	harness.Must(t, vault.WithProvisioner(t.Context(), func(c *api.Client) error {
		auth, err := target.MakeToken(t.Context(), c, "vaultproof-auditor", audit.Policy, "30m")
		if err == nil {
			path = testutil.WriteFile(t, filepath.Join(t.TempDir(), "token"), auth.ClientToken)
		}
		return err
	}))
	return path
}
