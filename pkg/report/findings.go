package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/english"
)

// finding is a failed check, or several that failed for the same reason, as shown to the operator: a headline followed
// by details.
type finding struct {
	Checks                      []string // ids
	Blocks                      []string // ids of the checks that it blocks
	Cause                       string   // set if Checks are blocked by a check that did not fail in this run
	Category                    Category
	Level                       string
	Problem, Cost, Mend, Change string
	Accepted                    string   // owner, last day and reason of the acceptance
	Seen                        []string // the verdict's reasons for these checks
	Tone                        string
	rank                        int
	id                          string // of the check whose remediation the finding shows
	reason                      string // the full reason, if Problem is only its start
}

// findingsOf returns the findings of a report, most serious first: those that prevent certification, then warnings, then
// accepted ones.
func findingsOf(r *Report) []finding {
	r = r.judged()
	var all []finding
	byReason := map[string]int{}
	for _, c := range inOrder(r.Checks) {
		if c.Status != Failed || c.blocked() {
			continue
		}
		f := findingOf(r, c)
		if at, known := byReason[reasonOf(c)]; known && all[at].Accepted == f.Accepted {
			all[at].merge(f)
			continue
		}
		byReason[reasonOf(c)] = len(all)
		all = append(all, f)
	}
	for _, g := range blockedGroups(r) {
		all = withBlocked(r, all, g)
	}
	slices.SortStableFunc(all, func(a, b finding) int {
		// At equal risk, a cause that fails more checks comes first.
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(len(b.Checks)+len(b.Blocks), len(a.Checks)+len(a.Blocks)))
	})
	return all
}

// withBlocked adds blocked checks to the finding of their cause, or as one finding if the cause has none.
func withBlocked(r *Report, all []finding, g blockedGroup) []finding {
	worst := findingOf(r, g.checks[max(0, slices.IndexFunc(g.checks, r.denies))])
	at := slices.IndexFunc(all, func(f finding) bool { return slices.Contains(f.Checks, g.cause) })
	if at < 0 {
		worst.Checks, worst.Cause, worst.Seen = g.ids(), g.cause, []string{g.sentence(r)}
		return append(all, worst)
	}
	f := &all[at]
	f.Blocks, f.Seen = append(f.Blocks, g.ids()...), append(f.Seen, g.sentence(r))
	if worst.denies() && !f.denies() { // an optional cause of a required check
		f.Tone, f.rank = worst.Tone, worst.rank
	}
	return all
}

// denies reports whether the finding keeps the run from passing.
func (f finding) denies() bool { return f.Tone == "bad" }

// nextStep returns the remediation and, for one of vaultproof's own checks, the command that explains it.
func (f finding) nextStep() string {
	if prefix, _, _ := strings.Cut(f.id, "-"); f.Mend == "" || categoryByPrefix[prefix] == "" {
		return f.Mend
	}
	return fmt.Sprintf("%s For details, run `vaultproof explain %s`.", sentence(f.Mend), f.id)
}

// Group is the heading under which the finding is listed.
func (f finding) Group() string {
	switch {
	case f.rank > rankAccepted:
		return "Accepted"
	case f.rank > rankOptional:
		return "Warnings"
	}
	return cmp.Or(risks[f.rank], "Other failures")
}

// risks names the values of Advice.Rank.
var risks = map[int]string{1: "Data at risk", 2: "Outage risk", 3: "Missing safeguard"}

// Headline is the finding in one line.
func (f finding) Headline() string {
	line := english.List(f.Checks) + " failed: " + f.Problem
	if f.Cause != "" {
		line = blockedBy(f.Checks, f.Cause) + ": " + f.Problem
	}
	if len(f.Blocks) > 0 {
		line += " (blocks " + english.List(f.Blocks) + ")"
	}
	switch {
	case f.Accepted != "":
		line += " (accepted)"
	case !f.denies():
		line += " (warning)"
	}
	return line
}

// problemOf is the headline of a failed check.
func problemOf(c Check) string {
	if c.Advice != nil && c.Advice.Problem != "" {
		return c.Advice.Problem
	}
	return first(reasonOf(c))
}

// Optional and accepted findings rank after those that prevent certification.
const (
	rankOptional = 10
	rankAccepted = 20
	rankUnknown  = 4 // of a check that declares no risk
)

func findingOf(r *Report, c Check) finding {
	f := finding{Checks: []string{c.ID}, Category: c.Category(), Level: c.Level, Problem: problemOf(c), Tone: "bad", rank: rankUnknown, id: c.findingID()}
	// The verdict on only this check starts with the sentence that the run's verdict has for it.
	blocking, notes := failed(&Report{Checks: []Check{c}, Required: r.Required, Accepted: r.Accepted, Ended: r.Ended})
	if own := append(blocking, notes...); len(own) > 0 {
		f.Seen = []string{own[0]}
	}
	if c.Advice == nil || c.Advice.Problem == "" {
		f.reason = strings.Join(strings.Fields(reasonOf(c)), " ")
	}
	if a := c.Advice; a != nil {
		f.Cost, f.Mend, f.Change = a.Cost, a.Mend, a.Change
		if risks[a.Rank] != "" {
			f.rank = a.Rank
		}
	}
	if a, ok := r.accepted(c); ok {
		f.Accepted, f.Tone = a.String(), ""
		f.rank += rankAccepted
	} else if !blocks(r, c) {
		f.Tone = "warn"
		f.rank += rankOptional
	}
	return f
}

// merge adds a check that failed for the same reason. The more serious one provides the headline.
func (f *finding) merge(other finding) {
	ids, seen := append(f.Checks, other.Checks...), append(f.Seen, other.Seen...)
	if other.rank < f.rank {
		*f = other
	}
	f.Checks, f.Seen = ids, seen
}

// reasonText is a reason for display. If Head is shortened, Rest has the full text.
type reasonText struct{ Head, Rest string }

// otherReasons returns the reasons that no finding covers. It calls shorten for those that are longer than a line.
func otherReasons(findings []finding, reasons []string, shorten func(string) string) []reasonText {
	var rest []reasonText
	for _, reason := range reasons {
		switch {
		case slices.ContainsFunc(findings, func(f finding) bool { return slices.Contains(f.Seen, reason) }):
		case len([]rune(reason)) > longestLine && shorten(reason) != reason:
			rest = append(rest, reasonText{Head: shorten(reason), Rest: reason})
		default:
			rest = append(rest, reasonText{Head: reason})
		}
	}
	return rest
}
