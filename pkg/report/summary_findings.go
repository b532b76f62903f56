package report

import (
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// detail is how much of a finding the summary shows.
type detail int

const (
	headlineOnly detail = iota
	problemAndFix
	firstObservation
	allObservations
)

// findingList is the summary's list of findings.
type findingList struct {
	findings []finding // most serious first
	details  []detail
}

func newFindingList(findings []finding, d detail) findingList {
	return findingList{findings, slices.Repeat([]detail{d}, len(findings))}
}

// fitFindings selects what to show in a number of lines. Every finding has its headline, even if that exceeds them. The
// most serious finding always has its fix, and so does one that explains the verdict.
func fitFindings(findings []finding, lines int) findingList {
	l := newFindingList(findings, headlineOnly)
	show := func(i int, d detail, always bool) {
		before := l.details[i]
		l.details[i] = max(before, d)
		if !always && heightOf(l.write) > lines {
			l.details[i] = before
		}
	}
	firstFailure := slices.IndexFunc(findings, finding.denies)
	if len(findings) > 0 {
		show(0, problemAndFix, true)
	}
	if firstFailure >= 0 {
		show(firstFailure, firstObservation, true)
	}
	fill := func(d detail, selects func(finding) bool) {
		for i, f := range findings {
			if selects(f) {
				show(i, d, false)
			}
		}
	}
	harms := func(f finding) bool { return compareConsequences(f.consequence, MissingSafeguard) < 0 }
	fill(problemAndFix, func(f finding) bool { return harms(f) && f.denies() })
	fill(problemAndFix, harms)
	fill(firstObservation, finding.denies) // its fix often refers to a name that only the observation has
	fill(problemAndFix, func(finding) bool { return true })
	// The text of a warning repeats its problem and its fix.
	fill(allObservations, func(f finding) bool { return !f.Warning && f.Accepted == "" })
	return l
}

func (l findingList) write(s *screen) {
	group := ""
	for i, f := range l.findings {
		if f.Group() != group {
			group = f.Group()
			s.line(2, "  %s:", group)
		}
		f.write(s, l.details[i])
	}
	if i := slices.IndexFunc(l.findings, finding.explainable); i >= 0 {
		s.line(4, "  For details, open the page, add --verbose, or run `vaultproof explain %s`.", l.findings[i].id)
	}
}

func (f finding) write(s *screen, d detail) {
	mark, color := "!", yellow
	switch {
	case f.denies():
		mark, color = marks[Failed], red
	case f.Accepted != "":
		mark, color = marks[Skipped], ""
	}
	headline := f.Headline()
	if d < firstObservation && !f.quotes && len(f.objects) > 0 {
		headline += " (" + english.ListFirst(f.objects, 3) + ")"
	}
	s.marked(mark, color, 6, headline)
	for _, text := range nonEmpty(f.Acceptance(), f.NotAccepted) {
		s.line(6, "    %s", text)
	}
	evidence := f.evidence()
	if d == firstObservation && !f.quotes && len(f.parts) > 0 {
		evidence = textsOf(f.parts, oneLine)
	}
	switch {
	case d == firstObservation && len(evidence) > 1:
		s.line(6, "    Observed: %s (and %d more)", evidence[0], len(evidence)-1)
	case d >= firstObservation:
		for _, observed := range evidence {
			s.line(6, "    Observed: %s", observed)
		}
	}
	if d > headlineOnly && f.Fix != "" && f.Accepted == "" {
		s.line(6, "    Fix: %s", sentence(f.Fix))
	}
}

// explainable reports whether the finding prevents certification, and belongs to one of vaultproof's own checks.
func (f finding) explainable() bool {
	prefix, _, _ := strings.Cut(f.id, "-")
	return f.denies() && categoryByPrefix[prefix] != ""
}
