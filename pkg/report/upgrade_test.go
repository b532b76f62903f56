package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// upgradeReport has a passed check, a warning, and a failed check with the causes a and b, of which some are accepted.
func upgradeReport(acceptedCauses ...string) *Report {
	r := &Report{
		RunID: "upgrade-gate-1", Started: time.Now(), Ended: time.Now(), Target: Target{Cluster: "staging", Namespace: "vault"},
		Upgrade: &Upgrade{From: "1.21.4", To: "2.0.1", OutageMS: new(2700.0), NotChecked: []string{"your clients"}},
		Checks: []Check{
			{ID: "configuration", Level: Must, Status: Passed},
			{ID: "default-changed", Level: Should, Status: Failed, Reason: "a default changed"},
			{ID: "wildcards", Level: Must, Status: Failed, Reason: "two policies", Findings: []Finding{
				{Cause: "a", Observed: []string{"policy a"}}, {Cause: "b", Observed: []string{"policy b"}},
			}},
		},
	}
	for _, cause := range acceptedCauses {
		r.Accepted = append(r.Accepted, Acceptance{Check: "wildcards", Cause: cause, Owner: "platform", Reason: "unused", Until: "2099-01-01"})
	}
	Judge(r, nil)
	return r
}

// upgradeFiles writes a report, and returns the text of each format. The terminal's has an empty name.
func upgradeFiles(t *testing.T, r *Report) map[string]string {
	t.Helper()
	g, artifacts := NewWithT(t), t.TempDir()
	g.Expect(WriteUpgrade(artifacts, r, "echo rollback\n")).To(Succeed())
	var summary strings.Builder
	g.Expect(Summary(&summary, r)).To(Succeed())
	files := map[string]string{"": summary.String()}
	for _, name := range []string{HTMLFile, MarkdownFile, JSONFile, JUnitFile, RollbackFile} {
		files[name] = string(content(t, filepath.Join(artifacts, LatestUpgrade), name))
	}
	return files
}

func TestUpgradeReportSeparatesAcceptedCauses(t *testing.T) {
	g, files := NewWithT(t), upgradeFiles(t, upgradeReport("a"))
	for _, name := range []string{"", HTMLFile, MarkdownFile} {
		g.Expect(files[name]).To(MatchRegexp(`(?s)NO.*Cluster staging, namespace vault.*What breaks.*policy b.*Accepted findings.*policy a.*Accepted by platform`), name)
		for _, want := range []string{"a default changed", "2.70 s", "Your clients.", RollbackFile} {
			g.Expect(files[name]).To(ContainSubstring(want), name)
		}
		g.Expect(files[name]).NotTo(ContainSubstring("echo rollback"), name)
	}
	g.Expect(files[JSONFile]).To(ContainSubstring(`"answer": "no"`))
	g.Expect(files[JUnitFile]).To(ContainSubstring(`<testsuites name="vaultproof " tests="3" failures="1" errors="0" skipped="1"`))
}

func TestGoAlwaysMentionsAcceptedFindings(t *testing.T) {
	g, files := NewWithT(t), upgradeFiles(t, upgradeReport("a", "b"))
	for _, name := range []string{"", HTMLFile, MarkdownFile, JUnitFile} {
		g.Expect(files[name]).To(ContainSubstring("GO with 1 accepted finding"), name)
	}
	g.Expect(files[JUnitFile]).NotTo(ContainSubstring("<failure"))
}

func TestUpgradeReportEscapesNames(t *testing.T) {
	g, r := NewWithT(t), upgradeReport()
	token := "hvs." + strings.Repeat("a_B3", 24)
	r.Checks[2].Findings[0].Observed = []string{"<script>x</script> @team [a](b)\n# heading " + token}
	files := upgradeFiles(t, r)
	g.Expect(files[MarkdownFile]).NotTo(MatchRegexp(`<script>| @team|\[a\]\(|\n# heading`))
	g.Expect(files[HTMLFile]).NotTo(ContainSubstring("<script>x"))
	for name, text := range files {
		g.Expect(text).NotTo(ContainSubstring("B3a"), name)
	}
}

func TestUpgradeReportsAreNotCertifications(t *testing.T) {
	g, artifacts := NewWithT(t), t.TempDir()
	g.Expect(WriteUpgrade(artifacts, upgradeReport(), "")).To(Succeed())
	runs, skipped, err := ReadRuns(artifacts)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(runs).To(BeEmpty())
	g.Expect(skipped).To(BeEmpty())
	_, err = os.Lstat(filepath.Join(artifacts, "latest"))
	g.Expect(err).To(MatchError(os.ErrNotExist))
}

func TestPageNamesTheVaultNextToTheVerdict(t *testing.T) {
	r := sampleReport()
	r.Target.Cluster, r.Target.Namespace = "staging", "secrets"
	page := content(t, written(t, r, nil), HTMLFile)
	NewWithT(t).Expect(page).To(MatchRegexp(`</h1>\s*<p class="where">Cluster staging, namespace secrets</p>`))
}

func TestUpgradeSummaryWrapsEverythingButCommands(t *testing.T) {
	g, r, long := NewWithT(t), upgradeReport("a"), strings.Repeat("word ", 40)+"end"
	r.Upgrade.NotChecked = []string{long}
	r.Upgrade.Text = UpgradeText{Subject: "Drill", Commands: []TextList{{"Next steps", []string{"echo " + long}}, {"Empty", nil}}}
	var out strings.Builder
	g.Expect(Summary(&out, r)).To(Succeed())
	text, commands, _ := strings.Cut(out.String(), "Next steps:")
	g.Expect(text).To(HavePrefix("\n  Drill: NO\n"))
	g.Expect(text).NotTo(MatchRegexp(`.{101}`))
	g.Expect(commands).To(Equal("\n\necho " + long + "\n\n"))
}
