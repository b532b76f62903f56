package report

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// failoverRun has everything that is shown with a verdict.
func failoverRun(accept ...string) *Report {
	r := plaintextRun(accept...)
	r.RunID, r.Profile, r.Started = "20270331-225500-7f3a", "any", lastDay.Add(-5*time.Minute)
	r.Target = Target{VaultVersion: "2.0.1", VaultBuild: "conda-forge's build"}
	r.Checks = append(r.Checks, inapplicableCheck(Skipped), check("OPS-07", Should, Failed), check("RES-04", Must, Passed),
		Check{ID: "RES-05", Area: "resilience", Level: Must, Status: Skipped, Inapplicable: true, Reason: "no Chaos Mesh"})
	r.Faults = []Fault{
		{ID: "RES-04#1", Check: "RES-04", Kind: "node-off", Target: "worker", Witness: "NotReady", OutageMS: 41000},
		{ID: "RES-04#2", Check: "RES-04", Kind: "node-off", Target: "worker2", Witness: "NotReady", OutageMS: 52000},
	}
	r.Conditions = []string{"This run unsealed the pods <itself>"}
	r.LeftOut = []LeftOut{{Checks: []string{"RES-05"}, Reason: "Chaos Mesh is not installed"}}
	r.Remarks = []string{"Use a token with fewer permissions"}
	r.LongerBudgets = []string{"RES-01 1m0s instead of 8s"}
	Judge(r, nil)
	return r
}

func TestOnlyReasonsAreShownWithTheVerdict(t *testing.T) {
	r := failoverRun()
	doc := parsed(t, r, nil)
	summary := verboseSummaryOf(t, r)
	head, _, _ := strings.Cut(summary, "  outages ")
	for where, shown := range map[string]struct{ verdict, all string }{
		"the terminal": {head, summary},
		"the page":     {strings.Join(textsOf(elements(doc, "section")[:3], text), ""), text(doc)},
	} {
		for _, want := range []string{"TLS-05 failed: Vault speaks plain HTTP", "This run unsealed the pods <itself>.", "OPS-07 failed"} {
			if !strings.Contains(shown.verdict, want) {
				t.Errorf("the verdict on %s lacks %q:\n%s", where, want, shown.verdict)
			}
		}
		for _, note := range []string{"BOOT-09 is not applicable", "fewer permissions", "longer budgets", "2.0.1, conda-forge's build"} {
			if strings.Contains(shown.verdict, note) || !strings.Contains(shown.all, note) {
				t.Errorf("%s must show %q, and not with the verdict:\n%s", where, note, shown.verdict)
			}
		}
		if !strings.Contains(shown.verdict, "partitions. Chaos Mesh is not installed.") {
			t.Errorf("%s does not name the fault that was left out:\n%s", where, shown.all)
		}
		if strings.Contains(shown.all, "RES-05 is not applicable") {
			t.Errorf("%s calls a check that was left out not applicable to this Vault", where)
		}
	}
}

func TestOutagesWithoutABudget(t *testing.T) {
	r := failoverRun("TLS-05")
	if want := "node-off ×2 41 s 52 s – – – none"; r.Verdict != Certified || !strings.Contains(words(summaryOf(t, r)), want) {
		t.Errorf("want a certificate and %q:\n%s", want, summaryOf(t, r))
	}
	if !strings.Contains(text(parsed(t, r, nil)), "measured only, no budget") {
		t.Error("the page does not report that the outage has no budget")
	}
}

// chartRun has findings whose areas are ordered against their risks.
func chartRun() *Report {
	r := plaintextRun()
	add := func(id, area string, rank int) {
		advice := &Advice{Problem: "problem of " + id, Fix: "Fix " + id + ".", Rank: rank}
		r.Checks = append(r.Checks, Check{ID: id, Area: area, Level: Must, Status: Failed, Reason: "seen by " + id, Advice: advice})
	}
	add("ISO-08", "isolation", 3)
	add("ISO-09", "isolation", 2)
	add("ISO-04", "isolation", 3)
	add("OPS-02", "ops", 1)
	add("BOOT-07", "bootstrap", 1)
	add("OWN-01", "bootstrap", 0)
	Judge(r, nil)
	return r
}

func inThisOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or out of order in:\n%s", part, text)
		}
	}
}

func TestFindingsAreListedByRisk(t *testing.T) {
	r := chartRun()
	ranked := []string{
		"Outage risk", "ISO-09", "Secrets at risk", "TLS-05", "BOOT-07", "OPS-02", "Hardening", "ISO-04", "ISO-08", "Other findings", "OWN-01",
	}
	inThisOrder(t, summaryOf(t, r), append(ranked, "vaultproof explain ISO-09")...)
	sections := elements(parsed(t, r, nil), "section")
	inThisOrder(t, text(sections[0]), "problem of ISO-09", "7 failed, 4 blocked.")
	inThisOrder(t, text(sections[1]), ranked...)
	inThisOrder(t, text(sections[1]), "Findings", "Fix: Fix ISO-09.", "Fix: Fix BOOT-07.")
}

func TestNotesOfAnEarlierReleaseStayNotes(t *testing.T) {
	r := failoverRun()
	i := slices.IndexFunc(r.Reasons, func(reason string) bool { return strings.Contains(reason, "longer budgets") })
	r.Reasons[i] = "Outages were held to longer budgets than vaultproof's, given with -budgets: RES-01 1m0s instead of 8s."
	stored := r.Reasons[i]
	verdict, rest, _ := strings.Cut(summaryOf(t, r), "\n\n")
	if strings.Contains(verdict, "longer budgets") || !strings.Contains(rest, "longer budgets") || r.Reasons[i] != stored {
		t.Errorf("want the note below the verdict and the report unchanged:\n%s\n\n%s", verdict, rest)
	}
}
