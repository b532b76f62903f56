package report

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestHeadlineNamesWhatFailed(t *testing.T) {
	service := failing("ACT-03", Must, "publishNotReadyAddresses", adviceFor("A Service routes to sealed pods", rankOutage))
	for want, change := range map[string]func(*Report){
		"NOT CERTIFIED (ACT-03 failed: A Service routes to sealed pods)": func(r *Report) { r.Checks = append(r.Checks, service) },
		"NOT CERTIFIED (A Service routes to sealed pods; 1 other check failed)": func(r *Report) {
			r.Checks = append(r.Checks, service, failing("TLS-05", Must, "tls_disable", nil))
		},
		"NOT CERTIFIED (OWN-01 and OWN-02 failed)": func(r *Report) {
			r.Checks = append(r.Checks, failing("OWN-01", Must, "blue", nil), failing("OWN-02", Must, "green", nil))
		},
		"NOT CERTIFIED (routing violated)": func(r *Report) {
			r.Promises[0] = Promise{Name: Routing, Status: Violated, Violations: []Violation{{Check: "ACT-04"}}}
		},
		"NOT CERTIFIED (acknowledged writes were lost)": func(r *Report) { r.Faults[0].AckedWritesLost = 1 },
		"INCONCLUSIVE (the evidence is incomplete)":     func(r *Report) { r.Interrupted = "Ctrl-C" },
		"NO VERDICT (the run could not be completed)":   func(r *Report) { r.Broken = "the disk is full" },
	} {
		g, r := NewWithT(t), runWithCustody(Held)
		change(r)
		Judge(r, nil)
		g.Expect(summaryOf(t, r)).To(HavePrefix("\n  " + want + "\n"))
		_, cause, _ := strings.Cut(strings.TrimSuffix(want, ")"), "(")
		for _, name := range []string{HTMLFile, MarkdownFile} {
			output := string(content(t, written(t, r, nil), name))
			g.Expect(output).To(ContainSubstring(cause), name)
			g.Expect(output).NotTo(ContainSubstring("promises verified"), name)
		}
		g.Expect(r.Scope()).To(ContainSubstring("of 4 promises verified"), "the stored scope")
	}
}

func TestTileWithoutEvidenceIsNotGreen(t *testing.T) {
	for name, removeEvidence := range map[string]func(*Report){
		"Acknowledged writes lost": func(r *Report) { r.Promises[3].Status = NotVerified },
		"Outages within budget":    func(r *Report) { r.Faults[0].Witness = "" },
	} {
		g, r := NewWithT(t), runWithCustody(Held)
		r.Faults[0].BudgetMS = 8000
		green := func() (names []string) {
			Judge(r, nil)
			for _, div := range elements(parsed(t, r, nil), "div") {
				if attribute(div, "class") == "tile good" {
					names = append(names, text(elements(div, "span")[0]))
				}
			}
			return names
		}
		g.Expect(green()).To(ContainElement(name))
		removeEvidence(r)
		g.Expect(green()).NotTo(ContainElement(name))
	}
}

func TestPageClaimsOnlyWhatTheProfileVerified(t *testing.T) {
	g, r := NewWithT(t), runWithCustody(Held)
	r.Profile = "quick"
	Judge(r, nil)
	g.Expect(text(parsed(t, r, nil))).To(ContainSubstring(
		"Profile quick: 1 of 1 check passed. 1 fault was injected and confirmed, and no acknowledged write was lost."))
	g.Expect(columnsOf(t, r)).To(HaveKeyWithValue("writes lost", "0"))

	r.Promises[3].Status = NotVerified
	g.Expect(text(parsed(t, r, nil))).To(ContainSubstring("1 fault was injected and confirmed."))
	g.Expect(columnsOf(t, r)).To(HaveKeyWithValue("writes lost", "–"))
}

func TestMarkdownCanGoIntoATicket(t *testing.T) {
	r := failoverRun()
	r.Target.Cluster, r.Target.Context, r.Target.Namespace = "prod-1", "staging", "vault"
	r.Promises = []Promise{{Name: Writes, Status: Held, Text: "none of 310 writes was lost"}}
	r.Faults[0].Kind, r.Faults[1].Kind = "node|off", "node|off"
	inThisOrder(t, string(content(t, written(t, r, nil), MarkdownFile)),
		"## Not certified (TLS-05 failed",
		"Cluster prod-1, context staging, namespace vault · Vault 2.0.1, conda-forge's build · 31 March 2027, ",
		"- ✓ writes held: none of 310 writes was lost\n",
		"| node&#124;off (RES-04) | 2 of 2 confirmed | 41 s | 52 s | none | – | – |\n",
		"### Not tested", "- partitions. Chaos Mesh is not installed.", "longer budgets")
}
