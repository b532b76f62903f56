package report

import (
	"fmt"
	"strings"
)

// tally counts checks by result.
type tally struct {
	Passed, Failed, Skipped, Inconclusive, All int
	// Inapplicable counts the checks that do not apply to the target. They are not included in Skipped.
	Inapplicable int
	// Blocked counts the checks whose result follows from another check's. They are in no other count.
	Blocked int
}

func tallyOf(checks []Check) tally {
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

// Asked counts the checks that apply to the target.
func (t tally) Asked() int { return t.All - t.Inapplicable }

// String lists the nonzero counts, such as "12 passed, 1 failed".
func (t tally) String() string {
	if t.All == 0 {
		return "no check was run"
	}
	return countsOf([]counted{
		{t.Passed, "passed"}, {t.Failed, "failed"}, {t.Blocked, Blocked}, {t.Inconclusive, "inconclusive"}, {t.Skipped, "skipped"}, {t.Inapplicable, NotApplicable},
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
