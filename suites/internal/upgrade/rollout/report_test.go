package rollout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

func upgraded() *Result {
	rollback := []runbook.Step{{Why: "Stop Vault", Commands: []string{"kubectl scale"}}}
	return &Result{
		step: "run", started: time.Now(), From: "1.21.4", To: "2.0.1", Answer: report.Go, rollback: rollback, Back: runbook.Lines(rollback),
		Clients: &Clients{Budget: 8, Acknowledged: 962, Outages: []Outage{{Took: 0.4}, {Took: 3.2}}},
	}
}

func printed(t *testing.T, r *Result) string {
	t.Helper()
	var out strings.Builder
	NewWithT(t).Expect(report.VerboseSummary(&out, r.Summary())).To(Succeed())
	return out.String()
}

func TestReportReplacesThePrintedRollback(t *testing.T) {
	g, r, artifacts := NewWithT(t), upgraded(), t.TempDir()
	g.Expect(r.WriteReport(artifacts, r.Report(report.Target{}))).To(Succeed())
	g.Expect(printed(t, r)).To(ContainSubstring(filepath.Join(r.ReportDir, report.RollbackFile)))
	g.Expect(printed(t, r)).NotTo(ContainSubstring("kubectl scale"))
	g.Expect(os.ReadFile(filepath.Join(r.ReportDir, report.RollbackFile))).To(ContainSubstring("kubectl scale"))
	g.Expect(os.ReadFile(filepath.Join(r.ReportDir, report.MarkdownFile))).To(ContainSubstring("Longest outage: 3.20 s (budget 8 s)"))
}

func TestRollbackIsPrintedIfTheReportCannotBeWritten(t *testing.T) {
	g, r, file := NewWithT(t), upgraded(), filepath.Join(t.TempDir(), "file")
	g.Expect(os.WriteFile(file, nil, 0o600)).To(Succeed())
	g.Expect(r.WriteReport(file, r.Report(report.Target{}))).NotTo(Succeed())
	g.Expect(printed(t, r)).To(ContainSubstring("kubectl scale"))
}

func TestResultMentionsTheFindingsOfTheCheck(t *testing.T) {
	g, r := NewWithT(t), upgraded()
	change := upgrade.Change{ID: "default-changed", Title: "a default changed", Effect: upgrade.EffectNote}
	r.Check = &upgrade.Result{Findings: []upgrade.Finding{{Change: change, Hits: []upgrade.Hit{{Where: "mount kv", What: "uses it"}}}}}
	g.Expect(printed(t, r)).To(MatchRegexp(`(?s): GO\n.*Warnings:.*mount kv: uses it`))
	judged := r.Report(report.Target{})
	g.Expect(judged.Verdict).To(Equal(report.Certified))
	g.Expect(judged.Checks).To(ContainElement(And(HaveField("ID", change.ID), HaveField("Status", report.Failed))))
}

// The report of such an upgrade is not certified, but the command's answer is that of the upgrade itself.
func TestAForcedUpgradeIsPrintedAsGo(t *testing.T) {
	r := upgraded()
	r.Overridden = []string{"upgrade check returned NO"}
	NewWithT(t).Expect(printed(t, r)).To(MatchRegexp(`(?s): GO\n.*Started with --force despite:\s+- upgrade check returned NO`))
}
