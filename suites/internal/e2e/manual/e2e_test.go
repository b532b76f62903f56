//go:build e2e

package manual

import (
	"context"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/reference"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/sideeffects"
)

var jobs = []struct {
	name      string
	run       func(*testing.T, *terminal, *reference.Vault)
	permitted sideeffects.Permitted
	// changesData omits the comparison of states.
	changesData bool
	// short includes the job in a run with -test.short.
	short bool
}{
	// These two test the reference Vault itself.
	{name: "clients", run: testClients, changesData: true},
	{name: "seal", run: testSeal, permitted: sideeffects.Restart},

	{name: "install", run: install},
	{name: "lint", run: lintWithoutSealEgress, short: true},
	{name: "audit", run: audit, short: true},
	{name: "gate", run: gate, short: true},
	{name: "dry-run", run: dryRunWithObstacles},
	{name: "failover", run: failover, permitted: sideeffects.Restart},
	{name: "revoked-key", run: failoverWithRevokedKey, permitted: sideeffects.Restart},
	{name: "nightly", run: nightly, permitted: sideeffects.Restart},
	{name: "upgrade-and-rollback", run: upgradeAndRollBack, changesData: true},
}

func TestManual(t *testing.T) {
	harness.Must(t, kube.EnsureNamespace(t.Context(), harness.Client(t), target.SystemNamespace))
	vault := reference.Start(t)
	recorder := vault.Recorder()
	recorder.Adjust = append(recorder.Adjust, omitSystemNamespace)
	for _, job := range jobs {
		if testing.Short() && !job.short {
			continue
		}
		t.Run(job.name, func(t *testing.T) {
			harness.Must(t, vault.WaitHealthy(t.Context()))
			if !job.changesData {
				before := recorder.Record(t)
				// As the first cleanup, it runs after the page's roles and tokens have been removed.
				t.Cleanup(func() { recorder.RequireUnchanged(t, before, job.permitted) })
			}
			job.run(t, newTerminal(t, vault.Target, vault.AdminTokenFile()), vault)
			harness.Must(t, vault.WaitHealthy(t.Context()))
			harness.Must(t, vault.CheckClients(t.Context()))
		})
	}
}

// omitSystemNamespace removes the Namespace object that the pages apply. Its contents are still compared.
func omitSystemNamespace(_ context.Context, all sideeffects.State) error {
	delete(all, "namespaces "+target.SystemNamespace)
	return nil
}

// install builds the last commit. The other jobs skip these commands, and use the program of the working tree.
func install(t *testing.T, term *terminal, _ *reference.Vault) {
	repository, err := filepath.Abs(root)
	harness.Must(t, err)
	term.values["REPOSITORY"] = repository
	term.env = append(term.env, "PREFIX="+filepath.Join(term.dir, "local"), "MAKEFLAGS=")
	term.run(installation...)
	NewWithT(t).Expect(term.run("local/bin/vaultproof setup rollback --policy")).To(ContainSubstring("raft/snapshot"))
}
