package cli

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestHistoryOfCopiedReports(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	_, _, err := execute(t, "history", dir)
	g.Expect(err).To(MatchError(ContainSubstring("has no reports")))
	g.Expect(ExitCode(err)).To(Equal(exitInconclusive))

	for release := range releasedRuns {
		g.Expect(os.Mkdir(filepath.Join(dir, release), 0o755)).To(Succeed())
		g.Expect(os.Rename(releasedRun(t, release), filepath.Join(dir, release, "run"))).To(Succeed())
	}
	stdout, _, err := execute(t, "history", dir)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(stdout).To(ContainSubstring(filepath.Join(dir, report.HistoryFile)))
	g.Expect(readFile(t, dir, report.HistoryFile)).To(ContainSubstring(`data-label="failover" title=`))
}
