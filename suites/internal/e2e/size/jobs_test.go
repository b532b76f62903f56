//go:build e2e

package size

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/upgradetest"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// BenchmarkJobs times each job on the stack, through the command and through the library. A job that does not pass
// fails the benchmark.
func BenchmarkJobs(b *testing.B) {
	for _, size := range slices.Backward(*sizes) { // the stack starts empty
		b.Run(string(size), func(b *testing.B) {
			cluster := newKindCluster(b.Context(), b)
			vault := cluster.prepare(b.Context(), stackVault, size)
			defer closeKeyStore(vault)
			for _, j := range jobsOn(b, cluster.version, kindenv.SaveSnapshot(b, vault)) {
				b.Run(j.name+"/command", j.command)
				b.Run(j.name+"/library", func(b *testing.B) {
					for b.Loop() {
						j.library(b)
					}
				})
			}
		})
	}
}

type job struct {
	name    string
	flags   []string
	library func(*testing.B)
}

func (j job) command(b *testing.B) {
	shared := []string{j.name, "--kubeconfig", harness.Kubeconfig(), "-n", stack.DefaultNamespace, "--artifacts", artifacts(b)}
	for b.Loop() {
		harness.Command(b, slices.Concat(shared, j.flags)...).MustSucceed()
	}
}

func artifacts(b *testing.B) string { return harness.Reports(b, b.Name()) }

// jobsOn returns the jobs for a stack of that version. The gate's copies get the same version, which takes the same
// steps as a newer one. The failover test has one fault, because each further fault repeats the same steps.
func jobsOn(b *testing.B, version, backup string) []job {
	kubeconfig, namespace, token := harness.Kubeconfig(), stack.DefaultNamespace, auditToken(b)
	budgets := generousBudgets(b)
	return []job{
		{"audit", []string{"--token-file", token}, func(b *testing.B) {
			options := vaulttest.Options{Kubeconfig: kubeconfig, Namespace: namespace, Artifacts: artifacts(b), TokenFile: token}
			vaulttest.Start(b, options).Certify(b, "audit")
		}},
		{"drill", []string{backup}, func(b *testing.B) {
			upgradetest.Drill(b, upgradetest.DrillOptions{
				Kubeconfig: kubeconfig, Namespace: namespace, Artifacts: artifacts(b), Backup: backup,
			})
		}},
		{"gate", []string{"--to", version}, func(b *testing.B) {
			upgradetest.Run(b, upgradetest.Options{Kubeconfig: kubeconfig, Namespace: namespace, Artifacts: artifacts(b), To: version})
		}},
		{"failover", []string{"--faults", "pod-delete", "--budgets", budgets}, func(b *testing.B) {
			options := vaulttest.Options{Kubeconfig: kubeconfig, Namespace: namespace, Artifacts: artifacts(b)}
			vaulttest.Start(b, options).Certify(b, "failover", func(o *conformance.Options) {
				o.GameDay.Faults, o.Budgets = []string{"pod-delete"}, budgets
			})
		}},
	}
}
