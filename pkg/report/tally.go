package report

import (
	"fmt"
	"slices"
	"strings"
)

// tally counts checks by result.
type tally struct {
	Passed, Failed, Skipped, Inconclusive, All int
	// Inapplicable counts the checks that do not apply to the target, and Untested those that apply but that the run
	// had no means to test. They are not included in Skipped.
	Inapplicable, Untested int
	// Blocked counts the checks whose result follows from another check's. They are in no other count.
	Blocked int
}

// counted returns the checks that the run announced, and any other that went wrong.
func (r *Report) counted() []Check {
	return without(r.Checks, func(c Check) bool {
		return len(r.Chosen) > 0 && !slices.Contains(r.Chosen, c.ID) && (c.Status == Skipped || c.Status == Passed)
	})
}

func (r *Report) tallyOf(checks []Check) tally {
	var t tally
	for _, c := range checks {
		t.All++
		switch {
		case c.Status == Passed:
			t.Passed++
		case c.blocked():
			t.Blocked++
		case c.Status == Failed:
			t.Failed++
		case r.leftUntested(c):
			t.Untested++
		case !c.applicable():
			t.Inapplicable++
		case c.Status == Skipped:
			t.Skipped++
		default:
			t.Inconclusive++
		}
	}
	return t
}

// String lists the total and the nonzero counts, such as "12 of 13 passed, 1 failed".
func (t tally) String() string {
	if t.All == 0 {
		return "no check was run"
	}
	return strings.Join(nonEmpty(fmt.Sprintf("%d of %d passed", t.Passed, t.All), t.others()), ", ")
}

// others lists the counts of the checks that did not pass.
func (t tally) others() string {
	return countsOf([]counted{
		{t.Failed, "failed"}, {t.Blocked, Blocked}, {t.Inconclusive, "inconclusive"}, {t.Skipped, "skipped"},
		{t.Untested, Untested}, {t.Inapplicable, NotApplicable},
	})
}

type counted struct {
	n    int
	word string
}

// countsOf lists the counts that are not zero.
func countsOf(all []counted) string {
	var parts []string
	for _, part := range all {
		if part.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.n, part.word))
		}
	}
	return strings.Join(parts, ", ")
}

// Outcomes groups the check IDs of a run by their effect on certification. It omits checks that are not applicable.
type Outcomes struct {
	Passed []string
	// Warned lists failed checks that do not prevent certification, because the finding is accepted or the check is
	// a SHOULD that the profile does not require.
	Warned []string
	// Denied lists the checks that prevent certification because they failed, were skipped, were inconclusive or are
	// missing.
	Denied []string
	// Open lists optional checks that were skipped or inconclusive.
	Open []string
	// Accepted lists the acceptances that apply to checks in Warned.
	Accepted []Acceptance
}

// Outcomes groups the checks of r. Call Judge first.
func (r *Report) Outcomes() Outcomes {
	var o Outcomes
	for _, c := range inOrder(r.Checks) {
		acceptances := r.acceptancesOf(c)
		switch {
		case c.Status == Passed:
			o.Passed = append(o.Passed, c.ID)
		case len(acceptances) > 0:
			o.Warned = append(o.Warned, c.ID)
			for _, a := range acceptances {
				if !slices.Contains(o.Accepted, a) { // blocked checks share the acceptances of their cause
					o.Accepted = append(o.Accepted, a)
				}
			}
		case blocks(r, c):
			o.Denied = append(o.Denied, c.ID)
		case c.Status == Failed:
			o.Warned = append(o.Warned, c.ID)
		case c.applicable():
			o.Open = append(o.Open, c.ID)
		}
	}
	o.Denied = slices.Sorted(slices.Values(append(o.Denied, r.absentChecks()...)))
	return o
}
