package run

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// userFile writes a file, and returns its path and the log to which its warnings go.
func userFile(t *testing.T, text string) (string, *bytes.Buffer) {
	file, log, previous := filepath.Join(t.TempDir(), "file.yaml"), new(bytes.Buffer), slog.Default()
	testutil.WriteFile(t, file, text)
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	t.Cleanup(func() { slog.SetDefault(previous) })
	return file, log
}

func TestAProfileMayNameARemovedCheck(t *testing.T) {
	g, checks := NewWithT(t), checksNamed("ACT-01", "ACT-05")
	file, log := userFile(t, "mine: [ACT-01, ops-04, '!BOOT-0[3]']\ngone: [TEN-10]\n")
	profiles, err := loadProfiles(file, checks)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(log.String()).To(ContainSubstring(report.Removal("OPS-04")))
	g.Expect(requiredByProfile(profiles, "mine", checks)).To(ConsistOf("ACT-01"))
	g.Expect(requiredByProfile(profiles, "gone", checks)).Error().To(MatchError(ContainSubstring("only checks that were removed")))
}

func TestARemovedCheckCanBeExcludedButNotSelected(t *testing.T) {
	g, checks := NewWithT(t), checksNamed("ACT-01")
	g.Expect(chosen(nil, []string{"*", "!BOOT-03"}, checks)).To(ConsistOf("ACT-01"))
	g.Expect(chosen(nil, []string{"ACT-01", "boot-03"}, checks)).Error().To(MatchError(HaveSuffix(report.Removal("BOOT-03"))))
	g.Expect(chosen(nil, []string{"*", "!BOOT-99"}, checks)).Error().To(MatchError(ContainSubstring("no check matches")))
}

func TestTheBudgetOfARemovedCheckIsIgnored(t *testing.T) {
	g := NewWithT(t)
	withCatalogue(t, checksNamed("ACT-01")...)
	file, log := userFile(t, "OPS-04: 9s\n")
	g.Expect(LoadBudgets(file)).NotTo(HaveKey("OPS-04"))
	g.Expect(log.String()).To(ContainSubstring(report.Removal("OPS-04")))
}

func TestTheAcceptanceOfARemovedCheckIsRead(t *testing.T) {
	g := NewWithT(t)
	withCatalogue(t, checksNamed("ACT-01")...)
	file, log := userFile(t, "- {check: ten-10, reason: no Google, owner: platform, until: 2027-03-31}\n")
	g.Expect(loadAccepted(file)).To(ConsistOf(HaveField("Check", "TEN-10")))
	g.Expect(log.String()).To(ContainSubstring(report.Removal("TEN-10")))
}
