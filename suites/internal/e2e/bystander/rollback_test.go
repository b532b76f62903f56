//go:build e2e

package bystander

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// rollbackOfAnotherCluster confirms every step of staging's rollback while the current context leads to the site, whose
// objects have the same names. The site's own script must also refuse staging's snapshot and a truncated one.
func (s *site) rollbackOfAnotherCluster(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	kubeconfig, err := runbook.Kubeconfig(target.ClusterSelection{Kubeconfig: harness.Kubeconfig()})
	harness.Must(t, err)
	production, err := runbook.Of(t.Context(), s.target, s.image, kubeconfig)
	harness.Must(t, err)
	staging := production
	staging.Cluster, staging.UID, staging.NamespaceUID = "staging", uuid.NewUUID(), uuid.NewUUID()

	run := func(v runbook.Vault, subcommand string, wantExitCode int) string {
		t.Helper()
		script := runbook.Script{Cluster: v.Cluster, Namespace: v.Namespace, Snapshot: []runbook.Step{v.Before()}, Restore: v.Back()}
		harness.Must(t, os.WriteFile(filepath.Join(dir, report.RollbackFile), []byte(script.String()), 0o600))
		bash := exec.CommandContext(t.Context(), "bash", report.RollbackFile, subcommand)
		bash.Dir, bash.Stdin = dir, strings.NewReader("y\n"+s.vault.Token+"\n"+strings.Repeat("y\n", 10))
		out, err := bash.CombinedOutput()
		g.Expect(bash.ProcessState.ExitCode()).To(Equal(wantExitCode), "%v: %s", err, out)
		return string(out)
	}
	snapshot := filepath.Join(dir, production.Snapshot)
	run(production, "snapshot", 0)
	g.Expect(run(production, "snapshot", 1)).To(ContainSubstring("already exists"))
	g.Expect(runbook.VerifyOrigin(snapshot, production.UID)).To(Succeed())

	harness.Must(t, staging.RecordOrigin(snapshot))
	g.Expect(run(staging, "restore", 1)).To(ContainSubstring("leads to another cluster"))
	g.Expect(run(production, "restore", 1)).To(ContainSubstring("was saved from another Vault"))

	harness.Must(t, os.Truncate(snapshot, 1000))
	g.Expect(run(production, "restore", 1)).To(ContainSubstring("is not a complete Raft snapshot"))
}
