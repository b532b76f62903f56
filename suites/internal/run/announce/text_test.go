package announce

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func night(id, version string, statuses ...report.Status) *report.Report {
	r := &report.Report{RunID: id, Profile: "cluster", Target: report.Target{Cluster: "staging", Namespace: "vault", VaultVersion: version}}
	for i, status := range statuses {
		r.Checks = append(r.Checks, report.Check{ID: fmt.Sprintf("ACT-%02d", i+1), Level: report.Must, Status: status})
		if status == report.Failed {
			r.Checks[i].Reason = "Service vault-active routes to a standby"
		}
	}
	report.Judge(r, nil)
	return r
}

func TestTextNamesTheCauseAndTheChanges(t *testing.T) {
	g := NewWithT(t)
	otherVault := night("other", "1.19.0", report.Failed)
	otherVault.Target.Namespace = "other"
	earlier := []*report.Report{
		night("first", "1.20.0", report.Failed, report.Failed),
		night("second", "1.21.4", report.Inconclusive, report.Passed),
		otherVault,
	}
	r := night("third", "2.0.4", report.Passed, report.Failed, report.Passed)
	slowdown := report.Slowdown{Check: "RES-02", Kind: "sigkill", Percent: 50, ThenMS: 2000, NowMS: 3000, Faults: 6, Runs: 2, ReferenceRuns: 7}
	r.Trend = &report.Trend{Cluster: "staging", Namespace: "vault", Slowdowns: []report.Slowdown{slowdown}}

	m := message(r, earlier, "/artifacts/third/report.html")
	g.Expect(m.Previous).To(Equal("second"))
	g.Expect(m.Changes).To(ContainElement(Change{"ACT-02", "passed", "failed"}))
	g.Expect(m.Text).To(Equal(`NOT CERTIFIED: Vault in namespace vault of cluster staging (profile cluster)
Other findings:
• ACT-02 failed: Service vault-active routes to a standby
Changed since the last run:
• verdict: inconclusive → not-certified
• Vault: 1.21.4 → 2.0.4
• ACT-02: passed → failed
• ACT-01: inconclusive → passed
Slower than in earlier runs:
• ` + slowdown.String() + `
Report: /artifacts/third/report.html`))
}

func TestTextOfPassingRuns(t *testing.T) {
	g := NewWithT(t)
	const headline = "CERTIFIED: Vault in namespace vault of cluster staging (profile cluster)\n"
	first, second := night("first", "2.0.4", report.Passed), night("second", "2.0.4", report.Passed)
	g.Expect(message(first, nil, "page").Text).To(Equal(headline + "Report: page"))
	g.Expect(message(second, []*report.Report{first}, "page").Text).
		To(Equal(headline + "No result or version has changed since the last run.\nReport: page"))
}

func TestRisksAreRankedWithTheirFixes(t *testing.T) {
	g := NewWithT(t)
	fix := strings.Repeat("Reserve a node pool. ", 30) + "Then restart the pods."
	backup := report.Warning{Text: "no backup", Advice: &report.Advice{Rank: 1, Problem: "No backup was found", Fix: "Schedule one."}}
	r := &report.Report{Checks: []report.Check{
		{ID: "ISO-01", Status: report.Failed, Reason: "no taint", Advice: &report.Advice{Rank: 3, Problem: "Shared nodes", Fix: fix}},
		{ID: "OPS-36", Status: report.Passed, Warnings: []string{backup.Text}, WarningDetails: []report.Warning{backup}},
		{ID: "TLS-05", Status: report.Failed, Reason: "tls_disable", Advice: &report.Advice{Rank: 1, Problem: "Plain HTTP", Fix: "Enable TLS."}},
	}}
	report.Judge(r, nil)
	m := message(r, nil, "page")
	g.Expect(m.Text).To(HaveSuffix(`
Data at risk:
• OPS-36 warning: No backup was found
    Fix: Schedule one.
Secrets at risk:
• TLS-05 failed: Plain HTTP: tls_disable
    Fix: Enable TLS.
Hardening:
• ISO-01 failed: Shared nodes: no taint
    Fix: ` + fix + `
Report: page`))
	g.Expect(m.Failed).To(HaveExactElements(HaveField("ID", "TLS-05"), HaveField("ID", "ISO-01")))
	g.Expect(m.Risks).To(HaveExactElements(
		HaveField("Consequence", report.DataLoss), HaveField("Consequence", report.Exposure), HaveField("Consequence", report.MissingSafeguard)))
	g.Expect(m.Reasons).To(Equal(r.Reasons))
}

func TestInputStaysText(t *testing.T) {
	g := NewWithT(t)
	r := night("run", "2.0.4", report.Failed)
	r.Target.Cluster = "<!channel> &\nCERTIFIED"
	r.Checks[0].Advice = &report.Advice{Problem: "<https://example.com|click>", Fix: "<!here> hvs.0123456789abcdefghij"}
	r.Checks[0].Warnings = []string{strings.Repeat("x", maxLineLength/2-35) + " hvs.0123456789abcdefghij " + strings.Repeat("x", maxLineLength)}
	m := message(r, nil, "page")
	g.Expect(m.Text).To(ContainSubstring(`cluster &lt;!channel&gt; &amp;\nCERTIFIED (profile`))
	g.Expect(m.Text).NotTo(MatchRegexp(`[<>]|hvs\.`))
	g.Expect(json.Marshal(m)).To(ContainSubstring(`"mrkdwn":false`))
}

func TestTextIsBounded(t *testing.T) {
	g := NewWithT(t)
	before, r := night("before", "2.0.4"), night("run", "2.0.4")
	for i := range 100 {
		id := fmt.Sprint("RES-", i)
		before.Checks = append(before.Checks, report.Check{ID: id, Status: report.Passed})
		r.Checks = append(r.Checks, report.Check{ID: id, Status: report.Failed, Reason: id + strings.Repeat("é", 5000)})
	}
	report.Judge(r, nil)
	m := message(r, []*report.Report{before}, "page")
	g.Expect(len([]rune(m.Text))).To(BeNumerically("<", 3000))
	g.Expect(m.Text).To(MatchRegexp(`• and \d+ more\n`))
	g.Expect(m.Text).To(ContainSubstring("RES-4, 95 more: passed → failed"))
	g.Expect(m.Changes).To(HaveLen(101))
}

func TestTheVerdictStatesItsScope(t *testing.T) {
	g := NewWithT(t)
	r := night("run", "2.0.4", report.Passed)
	r.Promises = []report.Promise{{Name: report.Routing, Status: report.NotVerified}, {Name: report.Custody, Status: report.Held}}
	r.Faults = []report.Fault{{ID: "RES-01#1", Witness: "gone"}}
	m := message(r, nil, "page")
	g.Expect(m.Scope).To(HavePrefix("1 of 2 promises verified; "))
	g.Expect(m.Text).To(HavePrefix("CERTIFIED (" + m.Scope + "): Vault in"))
}

func TestTextOfADrillAndAGate(t *testing.T) {
	g := NewWithT(t)
	drill := night("drill", "2.0.4", report.Passed)
	drill.Upgrade = &report.Upgrade{}
	drill.Drill = &report.Drill{Backup: "s3://a/<!here>", Taken: ended, AgeMS: 7200e3, RecoveryMS: 12400}
	report.Judge(drill, nil)
	g.Expect(message(drill, nil, "page").Text).To(Equal(`GO: restore drill of Vault in namespace vault of cluster staging
Backup: s3://a/&lt;!here&gt;, 2h0m0s old, restored in 12s
Report: page`))

	gate := night("gate", "1.21.4", report.Failed)
	gate.Upgrade = &report.Upgrade{From: "1.21.4", To: "2.0.4"}
	gate.Checks = append(gate.Checks, report.Check{ID: "new-version", Level: report.Must, Status: report.Passed})
	report.Judge(gate, nil)
	g.Expect(message(gate, nil, "").Text).To(Equal(`NO: gate for the upgrade of Vault in namespace vault of cluster staging to 2.0.4
• ACT-01 failed: Service vault-active routes to a standby`))
}
