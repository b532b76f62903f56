package report

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/onsi/gomega"
)

func warning(id string, warnings ...Warning) Check {
	c := Check{ID: id, Level: Must, Status: Passed, WarningDetails: warnings}
	for _, w := range warnings {
		c.Warnings = append(c.Warnings, w.Text)
	}
	return c
}

func adviceFor(problem string, rank int) *Advice {
	return &Advice{Problem: problem, Fix: "Correct " + problem + ".", Rank: rank}
}

func judgedRun(checks ...Check) *Report {
	r := &Report{Checks: checks}
	Judge(r, nil)
	return r
}

func TestEveryOutputRanksWarningsWithFailures(t *testing.T) {
	r := judgedRun(
		failing("ISO-04", Must, "no label", adviceFor("the namespace", rankSafeguard)),
		warning("BOOT-08", Warning{Text: "root", Advice: adviceFor("the root token", rankData)}),
		failing("TLS-05", Must, "tls_disable", adviceFor("the listener", rankData)),
		failing("BOOT-05", Must, "no alert", adviceFor("the unseal keys", rankData)),
		warning("OPS-36", Warning{Text: "none", Advice: adviceFor("the backup", rankData)}),
		warning("OPS-38", Warning{Text: "empty", Advice: adviceFor("the audit device", rankData)}),
		warning("ISO-01", Warning{Text: "no budget", Advice: adviceFor("the disruption budget", rankOutage)}),
	)
	var ranked []string
	for _, problem := range []string{
		"the unseal keys", "the backup", "the disruption budget", "the listener", "the root token", "the audit device", "the namespace",
	} {
		ranked = append(ranked, problem, "Correct "+problem+".")
	}
	risks, _ := r.Risks()
	inThisOrder(t, summaryOf(t, r), ranked...)
	inThisOrder(t, verboseSummaryOf(t, r), ranked...)
	inThisOrder(t, text(elements(parsed(t, r, nil), "section")[1]), ranked...)
	inThisOrder(t, string(content(t, written(t, r, nil), MarkdownFile)), ranked...)
	inThisOrder(t, fmt.Sprint(risks), ranked...)
}

func TestEachCauseAppearsOnce(t *testing.T) {
	twoProblems := failing("ISO-13", Must, "a; b; c", nil)
	twoProblems.Findings = []Finding{
		{Cause: "literal/a", Observed: []string{"a"}, Advice: adviceFor("the token", rankData)},
		{Cause: "literal/b", Observed: []string{"b"}, Advice: adviceFor("the token", rankData)},
		{Cause: "plaintext", Observed: []string{"c"}, Advice: adviceFor("the address", rankData)},
	}
	r := judgedRun(twoProblems,
		warning("OPS-18", Warning{Text: "http", Cause: "plaintext", Advice: adviceFor("the scheme", rankOutage)}),
		warning("OPS-19", Warning{Text: "not renewed", Cause: "renewal", Advice: adviceFor("the renewal", rankOutage)}),
		warning("OPS-32", Warning{Text: "disable_renewal", Cause: "renewal", Advice: adviceFor("the renewal", rankOutage)}),
		warning("OPS-23", Warning{Text: "the same text"}), warning("OPS-26", Warning{Text: "the same text"}),
	)
	gomega.NewWithT(t).Expect(textsOf(findingsOf(r), finding.Headline)).To(gomega.Equal([]string{
		"OPS-19 and OPS-32 warning: the renewal", "ISO-13 failed: the token", "ISO-13 failed: the address",
		"OPS-23 and OPS-26 warning: the same text",
	}))
}

func TestLengthLimitDropsOnlyDetails(t *testing.T) {
	const end = "Set performance_multiplier = 1."
	g := gomega.NewWithT(t)
	var checks []Check
	for i := range 20 {
		advice := &Advice{Problem: fmt.Sprint("Problem ", i), Fix: strings.Repeat("Change a setting. ", 8) + end, Rank: rankSafeguard}
		checks = append(checks, failing(fmt.Sprintf("ISO-%02d", i), Must, strings.Repeat("evidence ", 30+i), advice))
	}
	r := judgedRun(append(checks, warning("OPS-36", Warning{Text: "none", Advice: adviceFor("the backup", rankData)}))...)
	summary := summaryOf(t, r)
	expectToFit(t, summary, screenLines)
	inThisOrder(t, words(summary), "Correct the backup.", "ISO-00 failed", end, "ISO-19 failed: Problem 19 For details")
	g.Expect(strings.Count(summary, " failed: ")).To(gomega.Equal(len(checks)))
	g.Expect(strings.Count(words(summary), end)).To(gomega.Equal(strings.Count(summary, "Fix: Change")))
	g.Expect(summary).NotTo(gomega.ContainSubstring("…"))
	g.Expect(strings.Count(verboseSummaryOf(t, r), end)).To(gomega.Equal(len(checks)))
}

func TestEveryFindingHasItsHeadlineAndObject(t *testing.T) {
	var checks []Check
	for i := range 40 {
		advice := adviceFor(fmt.Sprint("CA ", i, " expires"), rankOutage)
		service := failing(fmt.Sprint("ACT-", i), Must, fmt.Sprint("selector ", i), adviceFor("the selector", rankOutage))
		service.Findings = []Finding{{Cause: fmt.Sprint("selector-", i), Object: fmt.Sprint("Service vault-", i)}}
		checks = append(checks, service,
			warning(fmt.Sprint("OPS-", i), Warning{Text: fmt.Sprint(i), Cause: fmt.Sprint("expiry/pki_", i), Advice: advice}))
	}
	inThisOrder(t, summaryOf(t, judgedRun(checks...)), "ACT-0 failed", "Observed: selector 0", "Correct the selector.",
		"ACT-9 failed: the selector (Service vault-9)\n", "OPS-9 warning: CA 9 expires (pki_9)\n")
}

func TestEvidenceIsShownInFullIfItFits(t *testing.T) {
	reason := strings.Repeat("the outage lasted 10.85 s. ", 12) + "Set performance_multiplier = 1"
	r := judgedRun(failing("RES-01", Must, reason, adviceFor("the failover", rankOutage)))
	inThisOrder(t, words(summaryOf(t, r)), "Observed: "+reason, "Fix: Correct the failover.")
}

func TestAFailureHidesNoFixOfAnInconclusiveCheck(t *testing.T) {
	halted := Check{ID: "RES-01", Status: Inconclusive, Reason: "the run was halted. Delete the ConfigMap to permit runs again"}
	inThisOrder(t, words(summaryOf(t, judgedRun(failing("TLS-05", Must, "tls_disable", nil), halted))), halted.Reason)
	inThisOrder(t, Line(halted), halted.Reason)
}

func TestEvidenceOfAFailureDisplacesHardeningWarnings(t *testing.T) {
	checks := []Check{failing("ACT-03", Must, strings.Repeat("Service vault ", 20), adviceFor("the Service", rankOutage))}
	for i := range 30 {
		checks = append(checks, warning(fmt.Sprint("ISO-", i), Warning{Text: fmt.Sprint(i), Advice: adviceFor("a setting", rankSafeguard)}))
	}
	inThisOrder(t, summaryOf(t, judgedRun(checks...)), "Observed: Service vault", "Correct a setting.", "ISO-9 warning: a setting\n  For details")
}

func TestSummaryExplainsAnExpiredAcceptance(t *testing.T) {
	r := plaintextRun("TLS-05")
	r.Ended = r.Ended.AddDate(0, 0, 1)
	Judge(r, nil)
	inThisOrder(t, summaryOf(t, r), "TLS-05 failed", "Its acceptance by jane expired after 2027-03-31.")
}

func TestAnUnseenBackupNamesTheDrill(t *testing.T) {
	backup := warning("OPS-36", Warning{Text: "no backup was seen", NotTested: true})
	backup.Status, backup.Inapplicable = Skipped, true
	r := judgedRun(failing("TLS-05", Must, "tls_disable", nil), backup)
	gomega.NewWithT(t).Expect(summaryOf(t, r)).To(gomega.ContainSubstring("Not tested:\n  – a restore from your backup. Run `vaultproof drill`."))

	backup.Measurements = map[string]float64{"backup_sources_total": 1, "backup_storage_copies_total": 1}
	summary := summaryOf(t, judgedRun(failing("TLS-05", Must, "tls_disable", nil), backup))
	gomega.NewWithT(t).Expect(summary).To(gomega.ContainSubstring("Restore it in an isolated cluster."))
	gomega.NewWithT(t).Expect(summary).NotTo(gomega.ContainSubstring("drill"))
}

func TestWhatWasNotTestedIsOneLine(t *testing.T) {
	g := gomega.NewWithT(t)
	limit := Warning{Text: "an audit runs no command", NotTested: true}
	denied := Check{ID: "BOOT-08", Status: Inconclusive, Denied: true, Reason: "permission denied"}
	r := judgedRun(failing("TLS-05", Must, "tls_disable", nil), denied, inapplicableCheck(Skipped), warning("OPS-15", limit))
	g.Expect(summaryOf(t, r)).NotTo(gomega.ContainSubstring(denied.Reason))
	g.Expect(summaryOf(t, r)).To(gomega.ContainSubstring("\n  Not tested:\n  – BOOT-08, and parts of 1 check. The report has the reasons.\n"))
	for i := range 20 {
		r.Checks = append(r.Checks, warning(fmt.Sprint("ISO-", 10+i), limit))
	}
	g.Expect(summaryOf(t, r)).To(gomega.ContainSubstring("\n  Not tested:\n  – BOOT-08, and parts of 21 checks. The report has the reasons.\n"))
	g.Expect(summaryOf(t, r)).NotTo(gomega.ContainSubstring(limit.Text))
	g.Expect(strings.Count(verboseSummaryOf(t, r), limit.Text)).To(gomega.Equal(1))
}

func TestSummaryWrapsAtTheWidthOfTheTerminal(t *testing.T) {
	r := judgedRun(failing("TLS-05", Must, strings.Repeat("plain HTTP ", 30), adviceFor("the listener", rankData)))
	for _, width := range []int{60, 160} {
		var out strings.Builder
		s := summary{Report: r, explanation: explain(r)}
		s.fit()
		g := gomega.NewWithT(t)
		g.Expect(s.print(&out, Painter{width: width})).To(gomega.Succeed())
		g.Expect(widthOf(out.String())).To(gomega.BeNumerically("~", width-3, 3))
	}
}

func widthOf(output string) (width int) {
	for line := range strings.SplitSeq(output, "\n") {
		width = max(width, utf8.RuneCountInString(line))
	}
	return width
}

func expectToFit(t *testing.T, output string, height int) {
	t.Helper()
	if lines := strings.Count(output, "\n"); lines > height || widthOf(output) > 100 {
		t.Errorf("got %d lines of %d columns, want at most %d of 100:\n%s", lines, widthOf(output), height, output)
	}
}
