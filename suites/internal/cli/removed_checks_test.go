package cli

import (
	"path/filepath"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/baseline"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// filesFc38991a has files that users of release fc38991a could write, with the checks that only that release has.
const filesFc38991a = "testdata/fc38991a"

func TestCommandsExplainARemovedCheck(t *testing.T) {
	isolate(t)
	g := NewWithT(t)
	for id, reason := range report.RemovedChecks {
		g.Expect(conformance.Checks()).NotTo(ContainElement(HaveField("ID", id)), "the ID of a removed check is reused")
		for _, args := range [][]string{{"explain", id}, {"certify", "--list", "--run-checks", id}} {
			_, _, err := execute(t, args...)
			g.Expect(err).To(MatchError(ContainSubstring(id + " was removed: " + reason)))
			g.Expect(ExitCode(err)).To(Equal(exitUsage))
		}
	}
}

func TestReleasedFilesMayNameRemovedChecks(t *testing.T) {
	isolate(t)
	g, accepted := NewWithT(t), filepath.Join(filesFc38991a, "accepted.yaml")
	selected, err := run.Selected(conformance.Options{
		Accepted: accepted, Budgets: filepath.Join(filesFc38991a, "budgets.yaml"),
		Profiles: filepath.Join(filesFc38991a, "profiles.yaml"), Profile: "release",
	})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(selected).To(ConsistOf("BOOT-01", "BOOT-02", "OPS-05"))

	_, _, err = execute(t, "lint", "--accepted", accepted, filepath.Join(files56bb42a, "vault.yaml"))
	g.Expect(ExitCode(err)).To(Equal(1), "lint must report the manifest's other findings: %v", err)
}

// runWithRemovedChecks returns a released run to which a passing result of each removed check was added.
func runWithRemovedChecks(t *testing.T) (dir string, r *report.Report) {
	dir = releasedRun(t, "86b15dfc")
	r, err := report.Load(dir)
	testutil.Must(t, err)
	for id := range report.RemovedChecks {
		r.Checks = append(r.Checks, report.Check{ID: id, Level: report.Must, Status: report.Passed})
	}
	testutil.Must(t, report.Write(dir, r, nil))
	return dir, r
}

func TestAReportWithRemovedChecksOpens(t *testing.T) {
	isolate(t)
	g := NewWithT(t)
	dir, _ := runWithRemovedChecks(t)
	_, _, err := execute(t, "rejudge", dir)
	g.Expect(err).NotTo(HaveOccurred())

	then, err := baseline.Load(dir)
	g.Expect(err).NotTo(HaveOccurred())
	now, err := report.Load(files86b15dfc)
	g.Expect(err).NotTo(HaveOccurred())
	compared := baseline.Compare(now, then)
	g.Expect(slices.Concat(compared.Failed, compared.Unproved, compared.Unasked)).To(BeEmpty())
	for id := range report.RemovedChecks {
		g.Expect(compared.Notes).To(ContainElement(ContainSubstring(report.Removal(id))))
	}
}

func TestEvidenceWithRemovedChecksIsAccepted(t *testing.T) {
	isolate(t)
	g, file := NewWithT(t), filepath.Join(t.TempDir(), "evidence.json")
	private, public := keyPair(t)
	signer, err := evidence.PrivateKey(private)
	g.Expect(err).NotTo(HaveOccurred())
	_, r := runWithRemovedChecks(t)
	g.Expect(evidence.Write(t.Context(), file, signer, r)).To(Succeed())
	_, _, err = execute(t, "verify", file, "--key", public, "--profile", "quick")
	g.Expect(err).NotTo(HaveOccurred())
}
