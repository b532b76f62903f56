package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/english"
)

// explanation is what the terminal and the page show with a verdict.
type explanation struct {
	// Findings are all failed checks, highest risk first. Denying are those that prevent certification.
	Findings, Denying []finding
	// First and Others are the remaining reasons for the verdict, shown before and after Denying.
	First, Others []reasonText
	// Notes do not affect the verdict. Inapplicable are the notes on checks that do not apply, and are not in Notes.
	Notes, Inapplicable []reasonText
	// Tolerated are the headlines of the findings that do not affect the verdict.
	Tolerated []string
	// NextStep is the remediation of the first finding in Denying that has one.
	NextStep string
	// Slowdowns are those that only warn.
	Slowdowns []string
	OOMKills  []string
	// Conditions and LeftOut limit what the verdict covers.
	Conditions, LeftOut []string
	Categories          []categoryView
	Promises            []promiseView
}

func explain(r *Report) explanation {
	e := explanation{Findings: findingsOf(r), Conditions: sentences(r.Conditions), Categories: categoryViews(r)}
	e.Promises, e.Slowdowns, e.OOMKills = promiseViews(r), r.slowdownTexts(false), oomTexts(r.OOMKills)
	for _, group := range r.LeftOut {
		e.LeftOut = append(e.LeftOut, sentence(english.List(group.Checks)+": "+group.Reason))
	}
	// report.json has the reasons and the notes in one list, in the wording of its release, so both are derived again.
	verdict, reasons := r.evaluate()
	if verdict != r.Verdict {
		reasons = r.Reasons
	}
	notes := notesOf(r.judged())
	isNote := func(reason string) bool { return r.Verdict == Certified || slices.Contains(notes, reason) }
	notApplicable := inapplicable(r.judged())
	isInapplicable := func(reason string) bool { return slices.Contains(notApplicable, reason) }
	start := func(note string) string { return first(fewerIDs(note)) }
	e.Notes = otherReasons(e.Findings, without(reasons, func(s string) bool { return !isNote(s) || isInapplicable(s) }), start)
	e.Inapplicable = otherReasons(nil, without(reasons, func(s string) bool { return !isInapplicable(s) }), start)
	// A reason for the verdict ends with its cause and the advice, so only its list of checks is shortened.
	e.Others = otherReasons(e.Findings, without(reasons, isNote), fewerIDs)
	if r.Verdict == Infrastructure { // why the run failed matters more than any finding
		e.First, e.Others = e.Others, nil
	}
	for _, f := range e.Findings {
		if f.denies() {
			f.Problem = cmp.Or(f.reason, f.Problem)
			e.Denying, e.NextStep = append(e.Denying, f), cmp.Or(e.NextStep, f.nextStep())
		} else {
			e.Tolerated = append(e.Tolerated, f.Headline())
		}
	}
	return e
}

// mostSerious returns the first n findings that prevent certification, and a sentence that names the rest.
func (e explanation) mostSerious(n int) (top []finding, more string) {
	if len(e.Denying) <= n+1 { // the sentence would take as much room as one finding
		return e.Denying, ""
	}
	var ids []string
	for _, f := range e.Denying[n:] {
		ids = append(ids, f.Checks...)
	}
	return e.Denying[:n], fmt.Sprintf("%d more under Findings: %s.", len(e.Denying)-n, english.List(ids))
}

// reasonLines returns the reasons for the verdict as terminal lines, with the findings grouped by risk.
func (e explanation) reasonLines() (lines []string) {
	item := func(reason reasonText) string { return "- " + reason.Head }
	lines = textsOf(e.First, item)
	group := ""
	for _, f := range e.Denying {
		if f.Group() != group {
			group = f.Group()
			lines = append(lines, group+":")
		}
		lines = append(lines, "- "+f.Headline())
	}
	if group != "" && len(e.Others) > 0 {
		lines = append(lines, "Other reasons:")
	}
	return append(lines, textsOf(e.Others, item)...)
}
