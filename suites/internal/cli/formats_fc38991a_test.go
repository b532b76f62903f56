package cli

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/baseline"
)

// jobsFc38991a has a directory for each job, with the report and the evidence that the packages of release fc38991a
// wrote. The audit is a real run. The other reports are from sample data; that of failover has two faults of files86b15dfc.
var jobsFc38991a = map[string]struct {
	verdict report.Verdict
	// conditions are the flags of verify that the evidence was made for. shows is a text of the report's page.
	conditions []string
	shows      string
}{
	"audit":    {report.NotCertified, []string{"--profile", "audit"}, "OPS-36"},
	"failover": {report.Certified, []string{"--profile", "failover"}, "VaultPodUnreachable"},
	"gate":     {report.Certified, []string{"--profile", "upgrade gate", "--from", "1.21.4", "--to", "2.0.4"}, "2.0.4"},
	"drill":    {report.Certified, []string{"--profile", "restore drill"}, "nightly.snap"},
}

func TestReleasedReportOfEachJobOpens(t *testing.T) {
	for job, want := range jobsFc38991a {
		t.Run(job, func(t *testing.T) {
			g, then, now := NewWithT(t), filepath.Join(filesFc38991a, job), t.TempDir()
			r, err := report.Load(then)
			g.Expect(err).NotTo(HaveOccurred())
			requireFields(t, then, report.JSONFile, r)

			report.Judge(r, r.Required)
			g.Expect(r.Verdict).To(Equal(want.verdict), "%q", r.Reasons)
			g.Expect(report.Write(now, r, nil)).To(Succeed())
			g.Expect(os.ReadFile(filepath.Join(now, report.HTMLFile))).To(ContainSubstring(want.shows))
		})
	}
}

func TestReleasedReportIsABaseline(t *testing.T) {
	for _, job := range []string{"audit", "failover"} {
		g, dir := NewWithT(t), filepath.Join(filesFc38991a, job)
		then, err := baseline.Load(dir)
		g.Expect(err).NotTo(HaveOccurred())
		now, err := report.Load(dir)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(baseline.Compare(now, then).Failed).To(BeEmpty(), job)

		passed := slices.IndexFunc(now.Checks, func(c report.Check) bool { return c.Status == report.Passed })
		now.Checks[passed].Status = report.Failed
		g.Expect(baseline.Compare(now, then).Failed).To(HaveLen(1), job)
	}
}

func TestReleasedEvidenceOfEachJob(t *testing.T) {
	isolate(t)
	for job, want := range jobsFc38991a {
		g, file := NewWithT(t), filepath.Join(filesFc38991a, job, "evidence.json")
		args := []string{"verify", file, "--key", filepath.Join(filesFc38991a, "public.pem")}
		_, _, err := execute(t, append(args, want.conditions...)...)
		if want.verdict == report.Certified {
			g.Expect(err).NotTo(HaveOccurred(), job)
		} else {
			g.Expect(err).To(MatchError(ContainSubstring("does not certify Vault")), job)
		}
	}
}
