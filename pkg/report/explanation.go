package report

import (
	"cmp"
	"fmt"
	"slices"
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
	// Conditions and LeftOut limit what the verdict covers.
	Conditions, LeftOut []string
	Categories          []categoryView
	Promises            []promiseView
}

func explain(r *Report) explanation {
	r = r.reworded()
	e := explanation{Findings: findingsOf(r), Conditions: sentences(r.Conditions), Categories: categoryViews(r)}
	e.Promises = promiseViews(r)
	for _, group := range r.LeftOut {
		e.LeftOut = append(e.LeftOut, sentence(list(group.Checks)+": "+group.Reason))
	}
	// Reasons is one list in report.json, so the notes in it are identified by deriving them again.
	notes := notesOf(r.judged())
	isNote := func(reason string) bool { return r.Verdict == Certified || slices.Contains(notes, reason) }
	notApplicable := inapplicable(r.judged())
	isInapplicable := func(reason string) bool { return slices.Contains(notApplicable, reason) }
	e.Notes = otherReasons(e.Findings, without(r.Reasons, func(reason string) bool { return !isNote(reason) || isInapplicable(reason) }))
	e.Inapplicable = otherReasons(nil, without(r.Reasons, func(reason string) bool { return !isInapplicable(reason) }))
	e.Others = otherReasons(e.Findings, without(r.Reasons, isNote))
	if r.Verdict == Infrastructure { // why the run failed matters more than any finding
		e.First, e.Others = e.Others, nil
	}
	for _, f := range e.Findings {
		if f.denies() {
			e.Denying = append(e.Denying, f)
		} else {
			e.Tolerated = append(e.Tolerated, f.Headline())
		}
	}
	return e
}

// reworded returns r with its reasons in the wording of this release. Notes are recognized by their text, so those
// in a report from another release would otherwise be shown as reasons for the verdict.
func (r *Report) reworded() *Report {
	verdict, reasons := r.evaluate()
	missing := func(reason string) bool { return !slices.Contains(r.Reasons, reason) }
	if verdict != r.Verdict || !slices.ContainsFunc(reasons, missing) {
		return r
	}
	current := *r
	current.Reasons = reasons
	return &current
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
	return e.Denying[:n], fmt.Sprintf("%d more under Findings: %s.", len(e.Denying)-n, list(ids))
}

// reasonLines returns the reasons for the verdict as terminal lines, with the findings grouped by risk.
func (e explanation) reasonLines() (lines []string) {
	for i, reason := range e.First {
		if i == 0 { // the cause is at the end of an error, so it is never shortened
			reason.Head = string(redact([]byte(cmp.Or(reason.Rest, reason.Head))))
		}
		lines = append(lines, "- "+reason.Head)
	}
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
	for _, reason := range e.Others {
		lines = append(lines, "- "+reason.Head)
	}
	return lines
}
