package report

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAnAuditShowsOnlyRisks(t *testing.T) {
	g, r := NewWithT(t), typicalAudit(t)
	page, _, _ := strings.Cut(text(elements(parsed(t, r, nil), "main")[0]), "HashiCorp's production hardening guide")
	for _, output := range []string{summaryOf(t, r), page} {
		g.Expect(output).NotTo(MatchRegexp(`MUST|SHOULD|\b(?i:resilience|operations)|re-unseal|not verified|Faults`))
		g.Expect(strings.Count(output, "Not tested")).To(Equal(1))
		inThisOrder(t, words(output), "Data at risk", "No backup", "Fix: ", "Outage risk", "Secrets at risk", "Hardening", "Not tested")
	}
}

func TestTheLikeliestOutageComesFirst(t *testing.T) {
	unseal := failing("OPS-19", Must, "no unsealer", adviceFor("manual unsealing", rankOutage))
	unseal.Findings = []Finding{{Cause: "manual-unseal", Imminent: true}}
	r := &Report{Checks: []Check{
		failing("ACT-01", Should, "one zone", adviceFor("the zones", rankOutage)),
		failing("ACT-03", Must, "a selector", adviceFor("the Service", rankOutage)), unseal,
	}}
	Judge(r, []string{"ACT-01"})
	inThisOrder(t, summaryOf(t, r), "OPS-19 failed", "ACT-03 failed", "ACT-01 failed")
}

func gameDay() *Report {
	r := sampleReport()
	r.Chosen = []string{"REH-01", "RES-13"}
	r.Checks = []Check{
		check("REH-01", Must, Passed), check("RES-01", Must, Skipped), check("RES-02", Must, Skipped), check("RES-13", Must, Failed),
	}
	r.Checks[3].Reason = "after RES-13#2 (stalled-disk of vault-1), an outage lasted 11 s"
	r.Checks[3].Advice = adviceFor("the slow failover", rankOutage)
	r.Faults = []Fault{r.Faults[0], r.Faults[2]}
	for i, kind := range []string{"pod-delete", "stalled-disk"} {
		f := &r.Faults[i]
		f.ID, f.Check, f.Kind, f.Target = fmt.Sprint("RES-13#", i+1), "RES-13", kind, fmt.Sprint("vault-", i)
	}
	r.Faults[1].Diagnosis, r.Faults[1].Alerts = &Diagnosis{Summary: "The sidecar decided late."}, &Alerts{}
	Judge(r, []string{"REH-01", "RES-01", "RES-02"})
	return r
}

func TestAGameDayNamesItsFaults(t *testing.T) {
	g, r := NewWithT(t), gameDay()
	summary := summaryOf(t, r)
	inThisOrder(t, summary, "after stalled-disk of vault-1, an outage", "stalled-disk: The sidecar", "stalled-disk: no new alert")
	findings := text(elements(parsed(t, r, nil), "section")[1])
	for _, output := range []string{summary, findings, Painter{}.Fault(r.Faults[1])} {
		g.Expect(output).To(ContainSubstring("stalled-disk"))
		g.Expect(output).NotTo(ContainSubstring("RES-13#"))
	}
}

func TestRepeatedFaultsAreNumbered(t *testing.T) {
	var faults []Fault
	for i := range 12 {
		faults = append(faults, Fault{ID: fmt.Sprint("RES-01#", i+1), Kind: "pod-delete", InjectedAt: sampleStart.AddDate(0, 0, i)})
	}
	NewWithT(t).Expect(faultNamesIn(faults).Replace("RES-01#1, RES-01#12")).To(Equal("pod-delete #1, pod-delete #12"))
}

func TestOnlyTheSelectedChecksAreCounted(t *testing.T) {
	r := gameDay()
	for _, output := range []string{summaryOf(t, r), text(parsed(t, r, nil)), string(content(t, written(t, r, nil), MarkdownFile))} {
		NewWithT(t).Expect(output).To(ContainSubstring("1 of 2 passed, 1 failed"))
	}
}

func TestTheFixOfAChartIsInFilesAndOnThePage(t *testing.T) {
	g, r := NewWithT(t), typicalAudit(t)
	r.FixValues, r.FixObjects = "server: {args: <b>}\n", ""
	g.Expect(text(parsed(t, r, nil))).To(ContainSubstring(r.FixValues))
	dir := written(t, r, nil)
	g.Expect(string(content(t, dir, FixValuesFile))).To(And(HavePrefix("# fix-values.yaml: "), HaveSuffix(r.FixValues)))
	g.Expect(summaryOf(t, r)).To(ContainSubstring(dir + "/" + FixValuesFile))
	g.Expect(summaryOf(t, r)).NotTo(ContainSubstring(FixObjectsFile))
}
