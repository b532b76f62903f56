package report

import (
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func typicalAudit(t *testing.T) *Report {
	t.Helper()
	r, err := Read(filepath.Join("testdata", "audit-typical.json"))
	testutil.Must(t, err)
	return r
}

func TestEveryFormatNamesAnAcceptance(t *testing.T) {
	r := plaintextRun("TLS-05")
	Judge(r, nil)
	dir := written(t, r, nil)
	const headline, acceptance = "certified with 1 accepted finding", "accepted by jane until 2027-03-31: planned"
	banner := text(elements(parsed(t, r, nil), "section")[0])
	for _, output := range []string{summaryOf(t, r), banner, string(content(t, dir, MarkdownFile))} {
		inThisOrder(t, strings.ToLower(output), headline, acceptance)
	}
	inThisOrder(t, string(content(t, dir, JUnitFile)), "TLS-05 is "+acceptance)
}

func TestAGeneratedEntryAcceptsNothing(t *testing.T) {
	for edits, want := range map[*strings.Replacer]Verdict{
		strings.NewReplacer():                     NotCertified,
		strings.NewReplacer("unassigned", "jane"): NotCertified,
		strings.NewReplacer("existing finding:", "planned:", "unassigned", "Unassigned"): NotCertified,
		strings.NewReplacer("existing finding:", "planned:", "unassigned", "jane"):       Certified,
	} {
		g, dir, r := NewWithT(t), t.TempDir(), plaintextRun()
		Judge(r, nil)
		g.Expect(WriteAccepted(filepath.Join(dir, "new.yaml"), r, lastDay)).To(Equal(1))
		edited := testutil.WriteFile(t, filepath.Join(dir, "edited.yaml"), edits.Replace(string(content(t, dir, "new.yaml"))))
		var err error
		r.Accepted, err = LoadAccepted(edited, []string{"TLS-05"}, "")
		testutil.Must(t, err)
		Judge(r, nil)
		g.Expect(r.Verdict).To(Equal(want))
		g.Expect(strings.Contains(summaryOf(t, r), "replace the generated owner and reason")).To(Equal(want == NotCertified))
		g.Expect(recorded(t, r)).To(ConsistOf(HaveField("Owner", r.Accepted[0].Owner)), "an edit is carried over")
	}
}

func TestWhatWasNotTestedIsNeverNotApplicable(t *testing.T) {
	g, r := NewWithT(t), typicalAudit(t)
	g.Expect(string(content(t, written(t, r, nil), MarkdownFile))).To(
		ContainSubstring("Whether Vault's memory is not swapped or dumped to disk (ISO-08)"))
	g.Expect(text(parsed(t, r, nil))).To(MatchRegexp(`not tested\s*ISO-08`))
	g.Expect(failoverRun().tallyOf(failoverRun().Checks).Untested).To(Equal(1))
}

func TestHardeningGuide(t *testing.T) {
	g, r := NewWithT(t), typicalAudit(t)
	r.Accepted = []Acceptance{{Check: "ISO-13", Cause: "unencrypted-connection/transit", Until: "2999-01-01"}}
	sections, results := guideOf(r), map[string]guideResult{}
	g.Expect(sections).To(HaveExactElements(HaveField("Rows", HaveLen(24)), HaveField("Rows", HaveLen(12))))
	for _, row := range sections[0].Rows {
		results[row.Text] = row.Result
	}
	for start, want := range map[string]guideResult{
		"Keep the clocks": guideMet, "Encrypt every": guideFailed, "Keep the seal's": guideAccepted, "Vet plugins": guideNotChecked,
		"Revoke root tokens":  guideFailed,     // only a warning
		"Run Vault as a user": guidePartly,     // its check failed for other causes
		"Turn off swap":       guideNotChecked, // an audit runs no command
	} {
		g.Expect(results).To(HaveKeyWithValue(HavePrefix(start), want))
	}
	g.Expect(text(parsed(t, r, nil))).To(ContainSubstring("Baseline: " + sections[0].Counts))
	if *sampleDir != "" {
		testutil.Must(t, Write(filepath.Join(*sampleDir, "audit"), r, nil))
	}
}

func TestMarkdownReadsAsPlainText(t *testing.T) {
	for input, want := range map[string]string{
		"set VAULT_CACERT for https://vault:8200.": "set VAULT_CACERT for `https://vault:8200`.",
		"run `vault token revoke -self`, @jane":    "run `vault token revoke -self`, `@jane`",
		"_a_ `<b>` `a|b` [c](d)":                   "\\_a\\_ \\`&lt;b&gt;` `a&#124;b\\` \\[c\\](d)",
		"with http://, which":                      "with `http://`, which",
		"`a``@b`":                                  "`a`\\`@<!-- -->b\\`",
	} {
		NewWithT(t).Expect(EscapeMarkdown(input)).To(Equal(want))
	}
	NewWithT(t).Expect(prose("run `a <b>`")).To(BeEquivalentTo("run <code>a &lt;b&gt;</code>"))
}

func TestAnUnconfirmedFaultProvesNoAbsenceOfOutages(t *testing.T) {
	NewWithT(t).Expect(faultTable([]Fault{{Check: "RES-01"}})).To(BeEmpty())
}

func TestTheTokenOfTheRunIsListedLast(t *testing.T) {
	r := &Report{Ended: lastDay, Checks: []Check{{Expiries: []Expiry{{At: lastDay, OfRun: true}, {At: lastDay.AddDate(1, 0, 0)}}}}}
	NewWithT(t).Expect(expiryRows(r)).To(HaveExactElements(HaveField("OfRun", false), And(HaveField("OfRun", true), HaveField("Urgent", false))))
}
