package publish

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// reportsOfAllJobs returns the report of each job, with one check.
func reportsOfAllJobs(status report.Status) map[string]*report.Report {
	drill := &report.Drill{Backup: "nightly.snap", Taken: time.Unix(1, 0), AgeMS: 7200e3, RecoveryMS: 12500}
	all := map[string]*report.Report{
		"audit":    {Profile: "audit"},
		"failover": {Profile: "failover"},
		"gate":     {Profile: "upgrade gate from 1.21.4 to 2.0.4", Upgrade: &report.Upgrade{From: "1.21.4", To: "2.0.4"}},
		"drill":    {Profile: "restore drill", Upgrade: &report.Upgrade{}, Drill: drill},
	}
	for _, r := range all {
		r.Target.Images = map[string]string{"vault": "vault@sha256:" + strings.Repeat("a", 64)}
		r.Checks = []report.Check{{ID: report.BackupAgeID, Level: report.Must, Status: status, Reason: "it is old"}}
		report.Judge(r, nil)
	}
	return all
}

// inTempDir returns outputs and a result that write to the current directory, which is a new one.
func inTempDir(t *testing.T, r *report.Report) (Outputs, Result) {
	t.Chdir(t.TempDir())
	return Outputs{JUnit: "junit.xml", Evidence: "evidence.json", MetricsFile: "result.prom", Out: t.Output()},
		Result{Report: r, Dir: "run", Save: func() error { return report.Write("run", r, nil) }}
}

func TestEveryJobGetsEvidenceAndFindingsEvenAfterAnInterrupt(t *testing.T) {
	for job, r := range reportsOfAllJobs(report.Failed) {
		t.Run(job, func(t *testing.T) {
			g := NewWithT(t)
			outputs, result := inTempDir(t, r)
			outputs.WriteAccepted = "accepted.yaml"
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			g.Expect(outputs.Publish(ctx, result)).To(Succeed())
			g.Expect(os.ReadFile("evidence.json")).To(And(ContainSubstring(`"FAILED"`), ContainSubstring("vaultproof "+r.Profile)))
			g.Expect(report.LoadAccepted("accepted.yaml", []string{report.BackupAgeID}, "")).To(HaveLen(1))
		})
	}
}

func TestAnUnsavedFileRevokesThePassOfEveryJob(t *testing.T) {
	for _, blocked := range []string{"junit.xml", "evidence.json", "run/report.html"} {
		for job, r := range reportsOfAllJobs(report.Passed) {
			t.Run(job+" without "+blocked, func(t *testing.T) {
				g := NewWithT(t)
				outputs, result := inTempDir(t, r)
				g.Expect(os.MkdirAll(filepath.Join(blocked, "x"), 0o700)).To(Succeed())
				g.Expect(outputs.Publish(t.Context(), result)).To(MatchError(ErrIncomplete))
				g.Expect(report.Load("run")).To(HaveField("Verdict", report.Infrastructure))
				g.Expect(os.ReadFile("result.prom")).To(ContainSubstring(`profile="` + job + `",verdict="infrastructure"} 1`))
				evidence, _ := os.ReadFile("evidence.json")
				g.Expect(evidence).NotTo(ContainSubstring("PASSED"))
			})
		}
	}
}

func TestADrillExportsOnlyTheFiguresThatItMeasured(t *testing.T) {
	g, r := NewWithT(t), reportsOfAllJobs(report.Passed)["drill"]
	outputs, result := inTempDir(t, r)
	g.Expect(outputs.Publish(t.Context(), result)).To(Succeed())
	const labels = `{cluster="",namespace="",profile="drill"}`
	g.Expect(os.ReadFile("result.prom")).To(ContainSubstring("vaultproof_backup_age_seconds" + labels + " 7200\n"))
	g.Expect(os.ReadFile("result.prom")).To(ContainSubstring("vaultproof_recovery_seconds" + labels + " 12.5\n"))

	r.Drill = &report.Drill{Backup: "truncated.snap"}
	g.Expect(outputs.Publish(t.Context(), result)).To(Succeed())
	g.Expect(os.ReadFile("result.prom")).NotTo(MatchRegexp("backup_age|recovery_seconds"))
}
