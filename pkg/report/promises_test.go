package report

import (
	"slices"
	"strings"
	"testing"
)

func TestPromisesAreShownWithTheirOwnEvidence(t *testing.T) {
	const markup = "pod <b>vault-0</b> stayed sealed"
	violated := Promise{Name: Reunseal, Status: Violated, Text: markup, Violations: []Violation{
		{Check: "REH-06", Finding: Finding{Cause: "stays-sealed", Observed: []string{markup}}},
	}}
	accepted := []Acceptance{{Check: "REH-06", Cause: "stays-sealed", Reason: "slow", Owner: "sre", Until: "2999-01-01"}}
	for _, c := range []struct {
		report     Report
		mark, want string
	}{
		{Report{Promises: []Promise{{Name: Routing, Status: Held, Text: "followed", OutOfReach: []string{"1 failover"}}}},
			"✓", "held: followed; out of reach: 1 failover"},
		{Report{Promises: []Promise{{Name: Routing, Status: Held, Text: "followed"}}, Checks: []Check{{ID: "ACT-04", Status: Failed}}},
			"✓", "held: followed"},
		{Report{Promises: []Promise{{Name: Custody, Status: NotVerified, Text: "no log"}}}, "?", "not verified: no log"},
		{Report{Promises: []Promise{violated}}, "✕", "violated: " + markup},
		{Report{Promises: []Promise{violated}, Accepted: accepted}, "✕", markup + " (accepted)"},
	} {
		if got := promiseViews(&c.report)[0].Mark(); got != c.mark {
			t.Errorf("%s: the mark is %s, want %s", c.want, got, c.mark)
		}
		if summary := summaryOf(t, &c.report); !strings.Contains(summary, c.want) {
			t.Errorf("the summary lacks %q:\n%s", c.want, summary)
		}
		if !strings.Contains(text(parsed(t, &c.report, nil)), c.want) {
			t.Errorf("the page lacks %q", c.want)
		}
	}
}

func TestAViolationFailsOnlyItsCategory(t *testing.T) {
	r := &Report{
		Chosen: []string{"RES-01", "ISO-01"},
		Checks: []Check{{ID: "RES-01", Status: Passed}, {ID: "ISO-01", Status: Passed}},
		Promises: []Promise{{Name: Routing, Status: Violated, Violations: []Violation{
			{Check: "ACT-04", Finding: Finding{Cause: "wrong-pod", Observed: []string{"a standby"}}},
		}}},
	}
	Judge(r, r.Chosen)
	var failed []Category
	for _, c := range r.Categories {
		if c.Result == CategoryFailed {
			failed = append(failed, c.Category)
		}
	}
	if !slices.Equal(failed, []Category{Resilience}) {
		t.Errorf("the failed categories are %q, want only %s", failed, Resilience)
	}
}
