package report

import (
	"slices"
	"strings"
	"testing"
)

var (
	unhealthyPods = Finding{Cause: "unhealthy-pods", Object: "PodDisruptionBudget vault", Legacy: true, Advice: &Advice{Rank: 1, Problem: "A sealed pod blocks a drain"}}
	tooMany       = Finding{Cause: "too-many", Object: "PodDisruptionBudget vault", Legacy: true, Advice: &Advice{Rank: 2, Problem: "A drain evicts too many pods"}}
	addedLater    = Finding{Cause: "added-later", Object: "StatefulSet vault"}
)

// runWithFindings returns a run in which ISO-01 fails with the findings, and blocks ISO-02.
func runWithFindings(accepted []Acceptance, findings ...Finding) *Report {
	failed, blocked := check("ISO-01", Must, Failed), check("ISO-02", Must, Failed)
	failed.Findings, blocked.BlockedBy = findings, "ISO-01"
	r := &Report{Ended: lastDay, Accepted: accepted, Checks: []Check{check("ACT-01", Must, Passed), failed, blocked}}
	Judge(r, nil)
	return r
}

func acceptanceFor(cause, object, until string) Acceptance {
	return Acceptance{Check: "ISO-01", Cause: cause, Object: object, Reason: "planned", Owner: "jane", Until: until}
}

func TestAcceptanceCoversOneFinding(t *testing.T) {
	const valid, expired = "2999-01-01", "2001-01-01"
	exact, checkWide := acceptanceFor(unhealthyPods.Cause, unhealthyPods.Object, valid), acceptanceFor("", "", valid)
	for name, c := range map[string]struct {
		accepted []Acceptance
		findings []Finding
		want     Verdict
		reason   string
	}{
		"same finding":       {[]Acceptance{exact}, []Finding{unhealthyPods}, Certified, "accepted by jane"},
		"second cause":       {[]Acceptance{exact}, []Finding{unhealthyPods, tooMany}, NotCertified, "not accepted (cause: too-many, object: PodDisruptionBudget vault)"},
		"other object":       {[]Acceptance{acceptanceFor(tooMany.Cause, "PodDisruptionBudget old", valid)}, []Finding{tooMany}, NotCertified, "not accepted"},
		"any object":         {[]Acceptance{acceptanceFor(tooMany.Cause, "", valid)}, []Finding{tooMany}, Certified, "accepted by jane"},
		"one of two expired": {[]Acceptance{exact, acceptanceFor(tooMany.Cause, "", expired)}, []Finding{unhealthyPods, tooMany}, NotCertified, "expired after 2001"},
		"renewed":            {[]Acceptance{acceptanceFor("", "", expired), exact}, []Finding{unhealthyPods}, Certified, "until 2999"},
		"no cause, legacy":   {[]Acceptance{checkWide}, []Finding{unhealthyPods, tooMany}, Certified, "names no cause for ISO-01"},
		"no cause, newer":    {[]Acceptance{checkWide}, []Finding{tooMany, addedLater}, NotCertified, "cause: added-later"},
	} {
		r := runWithFindings(c.accepted, c.findings...)
		if reasons := strings.Join(r.Reasons, "\n"); r.Verdict != c.want || !strings.Contains(reasons, c.reason) {
			t.Errorf("%s: %s, want %s and %q in:\n%s", name, r.Verdict, c.want, c.reason, reasons)
		}
		if warned := r.Outcomes().Warned; (len(warned) == 2) != (c.want == Certified) {
			t.Errorf("%s: the accepted checks are %v", name, warned)
		}
	}
}

func TestHeadlineIsTheOpenFinding(t *testing.T) {
	r := runWithFindings([]Acceptance{acceptanceFor(unhealthyPods.Cause, "", "2999-01-01")}, unhealthyPods, tooMany)
	if got := findingsOf(r)[0].Problem; got != tooMany.Advice.Problem {
		t.Errorf("the headline is %q", got)
	}
}

func TestWriteAcceptedConvertsEntriesWithoutCause(t *testing.T) {
	got := recorded(t, runWithFindings([]Acceptance{acceptanceFor("", "", "2999-01-01")}, tooMany, addedLater))
	want := []Acceptance{
		{Check: "ISO-01", Cause: addedLater.Cause, Object: addedLater.Object, Reason: "existing finding: it was so", Owner: "unassigned", Until: "2027-06-29"},
		acceptanceFor(tooMany.Cause, tooMany.Object, "2999-01-01"),
	}
	if !slices.Equal(got, want) {
		t.Errorf("recorded\n%q, want\n%q", got, want)
	}
	if r := runWithFindings(got, tooMany, addedLater); r.Verdict != Certified || len(r.Outcomes().Accepted) != 2 {
		t.Errorf("the next run is %s with %v", r.Verdict, r.Outcomes().Accepted)
	}
	if r := runWithFindings(got, unhealthyPods); r.Verdict != NotCertified {
		t.Errorf("a run with another cause is %s", r.Verdict)
	}
}

func TestAcceptanceThatAnotherStepNeedsIsNotCalledObsolete(t *testing.T) {
	r := runWithFindings([]Acceptance{acceptanceFor("", "", "2999-01-01")}, unhealthyPods)
	r.Checks = append(r.Checks, check("ISO-01", Must, Passed))
	if hints := strings.Join(r.AcceptanceHints(), "\n"); strings.Contains(hints, "remove it") {
		t.Errorf("the hints are %q", hints)
	}
}
