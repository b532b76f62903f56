package report

import (
	"fmt"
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
