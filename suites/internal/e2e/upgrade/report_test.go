//go:build e2e

package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// verifyReport writes the report of an upgrade as the command does, with only the documented roles. It requires that the
// report agrees with the result, and that the roles lack nothing. Call it while Vault is healthy.
func (v installed) verifyReport(t *testing.T, r *rollout.Result) *report.Upgrade {
	t.Helper()
	g, artifacts := NewWithT(t), harness.Reports(t, t.Name())
	about, err := vaultversion.About(t.Context(), v.limited.Target)
	harness.Must(t, err)
	harness.Must(t, r.WriteReport(artifacts, r.Report(about)))

	latest := filepath.Join(artifacts, report.LatestUpgrade)
	saved, err := report.Load(latest)
	harness.Must(t, err)
	g.Expect(saved.Upgrade.Answer).To(BeEquivalentTo(r.Answer), "%q", saved.Reasons)
	g.Expect(saved.Upgrade.Writes).To(Equal(r.Clients.Acknowledged))
	g.Expect(saved.Remarks).NotTo(ContainElement(MatchRegexp("lacks permission|is forbidden")))
	g.Expect(filepath.Join(latest, report.HTMLFile)).To(BeARegularFile())
	if script := saved.Upgrade.RollbackScript; script != "" {
		output, err := exec.CommandContext(t.Context(), "bash", "-n", filepath.Join(latest, script)).CombinedOutput()
		g.Expect(err).NotTo(HaveOccurred(), "%s", output)
	}
	return saved.Upgrade
}
