package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

// words removes the padding of a table.
func words(text string) string { return strings.Join(strings.Fields(text), " ") }

// fullRun has the faults of the profile full, with warnings and notes.
func fullRun() *Report {
	r := &Report{RunID: "20261230t134412-413b", Profile: "full", Target: Target{VaultVersion: "2.0.1"}, dir: "artifacts/latest"}
	for i := range 126 {
		area := []string{"RES", "TLS", "OPS"}[i%3]
		r.Checks = append(r.Checks, Check{ID: fmt.Sprintf("%s-%02d", area, i/3+1), Level: Must, Status: Passed})
		if i < 2 {
			r.Checks[i].Warnings = []string{fmt.Sprint(i, strings.Repeat(" a long warning", 18))}
			r.Remarks = append(r.Remarks, fmt.Sprint(i, " starts a note.", strings.Repeat(" It is long.", 50)))
		}
	}
	add := func(check, kind string, trials int, ms, budget float64, limits Limits) {
		for n := range trials {
			r.Faults = append(r.Faults, Fault{
				ID: fmt.Sprintf("%s#%d", check, n+1), Check: check, Kind: kind, Witness: "seen", Active: "vault-0",
				OutageMS: ms, BudgetMS: budget, Limits: limits, FailedRequests: new(int(ms / 100)),
				DefaultClient: &ClientOutage{OutageMS: 3 * ms, FailedRequests: new(int(ms / 1000))},
			})
		}
	}
	graceful := Limits{MedianBudgetMS: 2000, MedianNoiseMS: 1000}
	add("RES-01", "pod-delete", 5, 1900, 8000, graceful)
	add("RES-02", "process-kill", 5, 2500, 7000, Limits{})
	add("RES-03", "node-drain", 3, 2007, 8000, graceful)
	for kind := range strings.FieldsSeq("node-power-off zone-partition all-pods-delete") {
		add("RES-04", kind, 5, 9800, 20000, Limits{})
	}
	for kind := range strings.FieldsSeq("zone-loss quorum-loss process-stop disk-full crash-loop api-partition pod-partition") {
		add("RES-06", kind, 1, 3700, 8000, Limits{})
	}
	for kind := range strings.FieldsSeq("process-kill node-drain zone-partition") {
		add("TEN-11", kind, 1, 2200, 8000, Limits{})
	}
	for i := range 17 {
		add("RES-09", fmt.Sprint("unnoticed-", i%12), 1, 0, 0, Limits{})
	}
	Judge(r, nil)
	return r
}

func TestSummaryOfAFullRunFitsOneScreen(t *testing.T) {
	summary := summaryOf(t, fullRun())
	if got := strings.Count(summary, "\n"); got > 50 {
		t.Errorf("the summary takes %d lines, want at most 50:\n%s", got, summary)
	}
	inThisOrder(t, words(summary), "a long warning",
		"pod-delete ×5 1.90 s 1.90 s 95 5.70 s 5 8 s, median 2 s + 1 s noise",
		"process-kill ×6 2.50 s 2.50 s 147 7.50 s 12 7 s or 8 s",
		"No client recorded an outage in 17 of 55 faults.", "notes 0 starts a note 1 starts a note vault")
}

func TestEveryLimitIsPrintedWithTheBudget(t *testing.T) {
	limits := Limits{MedianBudgetMS: 2000, MedianNoiseMS: 1000, InconclusiveMS: 24000}
	f := Fault{ID: "RES-01#1", Check: "RES-01", Witness: "seen", OutageMS: 900, BudgetMS: 8000, Limits: limits}
	c := Check{ID: "RES-01", Status: Passed, BudgetMS: 8000, Limits: limits}
	r := &Report{Faults: []Fault{f}}
	for where, got := range map[string]string{
		"the trial's line": Painter{}.Fault(f), "the check's line": Line(c), "the summary": words(summaryOf(t, r)),
		"the page's faults": text(parsed(t, r, nil)), "the page's checks": text(parsed(t, &Report{Checks: []Check{c}}, nil)),
	} {
		if want := "8 s, inconclusive for 24 s more, median 2 s + 1 s noise"; !strings.Contains(got, want) {
			t.Errorf("%s lacks %q", where, want)
		}
	}
}

func TestPageShowsFailedRequestsOnlyIfTheyWereCounted(t *testing.T) {
	r := &Report{Faults: []Fault{{OutageMS: 900, DefaultClient: &ClientOutage{OutageMS: 800}}}}
	g := gomega.NewWithT(t)
	g.Expect(columnsOf(t, r)).To(gomega.HaveKeyWithValue("failed requests", "–"))
	g.Expect(text(parsed(t, r, nil))).NotTo(gomega.ContainSubstring("error response"))
	r.Faults[0].FailedRequests, r.Faults[0].DefaultClient.FailedRequests = new(18), new(0)
	r.Faults[0].Failures = &Failures{Responses: 1, Timeouts: 15, Connections: 2}
	for name, want := range map[string]string{"failed requests": "18", "default client": "800 ms"} {
		g.Expect(columnsOf(t, r)).To(gomega.HaveKeyWithValue(name, want))
	}
	for _, output := range []string{summaryOf(t, r), text(parsed(t, r, nil))} {
		g.Expect(output).To(gomega.ContainSubstring("1 error response, 15 prober timeouts, 2 failed connections"))
	}
}

// columnsOf returns the cells of the page's last fault by their labels.
func columnsOf(t *testing.T, r *Report) map[string]string {
	cells := map[string]string{}
	for _, cell := range elements(parsed(t, r, nil), "td") {
		cells[attribute(cell, "data-label")] = text(cell)
	}
	return cells
}

func TestCauseAndAdviceAreNeverCutOff(t *testing.T) {
	const end = "but the machine was overloaded. Rerun with less load on it"
	for _, status := range []Status{Inconclusive, Failed} {
		r := &Report{Checks: []Check{{ID: "RES-03", Level: Must, Status: status, Reason: strings.Repeat("slow; ", 50) + end}}}
		Judge(r, nil)
		if summary := summaryOf(t, r); !strings.Contains(words(summary), end) {
			t.Errorf("%s: the terminal cuts the reason off:\n%s", status, summary)
		}
		if collapsed(t, parsed(t, r, nil), map[Status]string{Inconclusive: "li", Failed: "summary"}[status], end) {
			t.Errorf("%s: the page collapses the reason", status)
		}
	}
}

func TestRemarkThatResemblesAFailureStaysANote(t *testing.T) {
	r := &Report{Checks: []Check{failing("TLS-05", Must, "plain HTTP", nil)}, Remarks: []string{"TLS-05 failed last week too"}}
	Judge(r, nil)
	if got := explain(r).Notes; len(got) != 1 {
		t.Errorf("got the notes %v, want the remark", got)
	}
}

func TestSummaryAddsUpTheWaitsOfAllChecks(t *testing.T) {
	g, r := gomega.NewWithT(t), fullRun()
	g.Expect(summaryOf(t, r)).NotTo(gomega.ContainSubstring("waited"))

	r.Checks[0].Measurements = map[string]float64{string(WaitForVault): 100, string(WaitForMachine): 12}
	r.Checks[1].Measurements = map[string]float64{string(WaitForVault): 50}
	summary := summaryOf(t, r)
	g.Expect(words(summary)).To(gomega.ContainSubstring(
		"waited 2 min 30 s for Vault to become healthy, 12 s for an overloaded machine"))
	g.Expect(strings.Count(summary, "\n")).To(gomega.BeNumerically("<=", 50))
}
