package report

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
)

func TestLongestStage(t *testing.T) {
	loads := func(ms ...float64) *Diagnosis {
		d := &Diagnosis{}
		for ; len(ms) > 0; ms = ms[2:] {
			d.Loads = append(d.Loads, Loading{Pod: "vault-1", FromMS: ms[0], ToMS: ms[1]})
		}
		return d
	}
	served := func(ms float64) Phases { return Phases{Elected: &ms, FirstWrite: new(ms + 100)} }
	for want, f := range map[string]Fault{
		"After its election, vault-1 spent 4 s loading its mounts and other state (election 1 s, loading 4 s, routing 100 ms)": {
			OutageMS: 5000, Diagnosis: loads(1000, 5000), Phases: served(5000),
		},
		"Vault spent 12.70 s loading its mounts and other state, and elected a leader 2 times (election 8.10 s,": {
			OutageMS: 21000, Diagnosis: loads(2200, 8600, 14500, 20800), Phases: served(20800),
		},
		"Vault took 9 s to elect a leader": {OutageMS: 9200, Diagnosis: loads(9000, 9100), Phases: served(9100)},
		"No pod became active for 9 s":     {OutageMS: 9100, Phases: served(9000)},
		"Clients did not reach vault-1 for 29 s after it became active": {
			OutageMS: 30000, Successor: "vault-1", Diagnosis: loads(900, 1000), Phases: Phases{Elected: new(1000.0)},
		},
		"No other pod took over":                   {OutageMS: 30000},
		"The fault and the recovery lasted 40 s (": {OutageMS: 1000, Diagnosis: loads(900, 1000), Phases: served(1000)},
	} {
		f.BudgetMS, f.RecoveredAt = 8000, f.InjectedAt.Add(40*time.Second)
		if _, got := f.LongestStage(); !strings.HasPrefix(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func TestDiagnosisIsShownAsText(t *testing.T) {
	const markup, summary = `</li><marquee>sealed</marquee>`, "Vault took 9 s to elect a leader."
	g, r := gomega.NewWithT(t), sampleReport()
	r.Faults[0].Diagnosis = &Diagnosis{Summary: summary, Lines: []LogLine{
		{Source: markup, Text: markup + "\x1b[2J", Key: true}, {Text: "an ordinary line", Similar: 7},
	}}
	r.OOMKills = []OOMKill{{Pod: "vault-2", Container: "vault", LimitBytes: 1 << 30}}
	doc, terminal := parsed(t, r, nil), summaryOf(t, r)
	for _, want := range []string{summary, markup, "container vault of vault-2 was OOM-killed with a memory limit of 1.0 GiB"} {
		g.Expect(text(doc)).To(gomega.ContainSubstring(want))
		g.Expect(terminal).To(gomega.ContainSubstring(want))
	}
	g.Expect(Painter{}.Fault(r.Faults[0])).To(gomega.HaveSuffix(summary))
	g.Expect(elements(doc, "marquee")).To(gomega.BeEmpty())
	g.Expect(terminal).NotTo(gomega.MatchRegexp("\x1b|ordinary"))
	g.Expect(collapsed(t, doc, "p", summary)).To(gomega.BeFalse())
	g.Expect(collapsed(t, doc, "li", "an ordinary line (and 7 similar)")).To(gomega.BeTrue())
}
