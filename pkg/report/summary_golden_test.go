package report

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var updateSummaries = flag.Bool("update-summaries", false, "rewrite the golden summaries in testdata")

// goldenSummary compares the summary of a real audit with its golden file, and returns it. The reports are from
// TestAuditOfATypicalVault and TestManual/audit, which `make e2e NAME=manual` runs on kind.
func goldenSummary(t *testing.T, name string) string {
	t.Helper()
	r, err := Read(filepath.Join("testdata", name+".json"))
	testutil.Must(t, err)
	r.dir = filepath.Join("artifacts", r.RunID)
	summary, path := summaryOf(t, r), filepath.Join("testdata", name+".txt")
	if *updateSummaries {
		testutil.Must(t, os.WriteFile(path, []byte(summary), 0o644))
	}
	golden, err := os.ReadFile(path)
	testutil.Must(t, err)
	if summary != string(golden) {
		t.Errorf("the summary differs from %s; if that is intended, pass -update-summaries:\n%s", path, summary)
	}
	return summary
}

func TestAuditOfATypicalVault(t *testing.T) {
	g, summary := gomega.NewWithT(t), goldenSummary(t, "audit-typical")
	expectToFit(t, summary, 50-2) // the run also prints its number of checks, and its error
	inThisOrder(t, summary, "No backup", "Fix: Schedule", "Outage risk", "plain HTTP", "remove tls_disable", "root token", "audit device")
	inThisOrder(t, verboseSummaryOf(t, typicalAudit(t)), "root token", "vault token revoke")

	for _, path := range []string{"../../README.md", "../../suites/docs/audit.md"} {
		page, err := os.ReadFile(path)
		testutil.Must(t, err)
		_, excerpt, found := strings.Cut(string(page), "```text\n")
		g.Expect(found).To(gomega.BeTrue(), "%s shows no summary", path)
		excerpt, _, _ = strings.Cut(excerpt, "```")
		for part := range strings.SplitSeq(excerpt, "  …\n") {
			g.Expect(summary).To(gomega.ContainSubstring(part), path)
		}
	}
}

func TestAuditOfTheReferenceVault(t *testing.T) {
	expectToFit(t, goldenSummary(t, "audit-reference"), 15)
}
