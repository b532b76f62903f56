package report

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/vaultproof/vaultproof/pkg/english"
)

// untested lists the faults and checks that a run could not test.
type untested struct {
	faults bool // the run evaluates the promises, but injected no fault
	// leftOut are the checks that the cluster does not support. entirely and partly have the IDs of the others.
	leftOut          []LeftOut
	entirely, partly []string
}

func untestedOf(r *Report) untested {
	u := untested{faults: len(r.Faults) == 0 && len(r.Promises) > 0, leftOut: r.LeftOut}
	for _, c := range inOrder(r.judged().Checks) {
		limited := len(c.Excused) > 0 || slices.ContainsFunc(c.TypedWarnings(), func(w Warning) bool { return w.NotTested })
		switch {
		case r.leavesOut(c.ID):
		case c.Status != Passed && c.Status != Failed:
			if limited || c.applicable() {
				u.entirely = append(u.entirely, c.ID)
			}
		case limited || len(c.Omitted) > 0 || len(c.Coverage) > 0:
			u.partly = append(u.partly, c.ID)
		}
	}
	return u
}

func (r *Report) leavesOut(id string) bool {
	return slices.ContainsFunc(r.LeftOut, func(l LeftOut) bool { return slices.Contains(l.Checks, id) })
}

// line returns the most detailed description that fits in a line, or "" if the run tested everything.
func (u untested) line() string {
	count := func(ids []string) string { return english.Count(len(ids), "check") }
	for _, line := range []string{
		u.describe(english.List, english.List), u.describe(english.List, count), u.describe(count, count),
	} {
		if utf8.RuneCountInString(line) <= referenceWidth-len("  ") {
			return line
		}
	}
	for _, group := range u.leftOut {
		u.entirely = slices.Concat(u.entirely, group.Checks)
	}
	u.leftOut = nil
	return u.describe(count, count)
}

func (u untested) describe(entirely, partly func(ids []string) string) string {
	var parts []string
	if u.faults {
		parts = append(parts, "failover")
	}
	for _, group := range u.leftOut {
		parts = append(parts, entirely(group.Checks)+" ("+group.Reason+")")
	}
	if len(u.entirely) > 0 {
		parts = append(parts, entirely(u.entirely))
	}
	if len(u.partly) > 0 {
		parts = append(parts, "parts of "+partly(u.partly))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Not tested: " + strings.Join(parts, "; ") + "."
}

// limitsOf returns the warnings and omissions with which checks state what they did not test. Checks with the same
// limit share a sentence.
func limitsOf(r *Report) []string {
	var limits gaps
	for _, c := range inOrder(r.Checks) {
		for _, w := range c.TypedWarnings() {
			if w.NotTested {
				limits.group(w.Text, c.ID)
			}
		}
		for _, omitted := range c.Omitted {
			limits.group("not checked: "+omitted, c.ID)
		}
	}
	return textsOf(limits.reasons, func(text string) string { return sentence(english.List(limits.ids[text]) + ": " + text) })
}
