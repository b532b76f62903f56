package report

import (
	"slices"
)

// explanation is what the terminal and the page show with a verdict.
type explanation struct {
	// Findings are all failures and warnings, most serious first.
	Findings []finding
	// Others are the remaining reasons for the verdict.
	Others []reasonText
	// Notes do not affect the verdict. Inapplicable are the notes on checks that do not apply, and are not in Notes.
	Notes, Inapplicable []reasonText
	// Slowdowns are those that only warn.
	Slowdowns []string
	OOMKills  []string
	// Conditions limit what the verdict covers.
	Conditions []string
	// Untested are the lines on what the run did not test, and Limits name each such check and give its own statements.
	Untested, Limits []string
	Promises         []promiseView
}

func explain(r *Report) explanation {
	e := explanation{Findings: findingsOf(r), Conditions: sentences(r.Conditions), Untested: untestedOf(r), Limits: limitsOf(r)}
	e.Promises, e.Slowdowns, e.OOMKills = promiseViews(r), r.slowdownTexts(false), oomTexts(r.OOMKills)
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
	names := faultNamesIn(r.Faults)
	for i, reason := range e.Others {
		e.Others[i].Head = names.Replace(reason.Head)
	}
	return e
}

// Risks returns the findings that are not accepted.
func (e explanation) Risks() []finding {
	return without(e.Findings, func(f finding) bool { return f.Accepted != "" })
}

// AcceptedFindings returns the other findings.
func (e explanation) AcceptedFindings() []finding {
	return without(e.Findings, func(f finding) bool { return f.Accepted == "" })
}

// blockingFindings returns the findings that prevent certification.
func blockingFindings(findings []finding) []finding {
	return without(findings, func(f finding) bool { return !f.denies() })
}

// blockingChecks returns the IDs of their checks.
func blockingChecks(findings []finding) (ids []string) {
	for _, f := range blockingFindings(findings) {
		ids = union(ids, f.Checks)
	}
	return ids
}

// qualifications returns the labeled sentences that accompany the verdict without changing it.
func (e explanation) qualifications() []string {
	labeled := func(label string, texts []string) []string {
		return textsOf(texts, func(text string) string { return label + ": " + text })
	}
	return slices.Concat(labeled("Out of memory", e.OOMKills), labeled("Slower", e.Slowdowns), labeled("Condition", e.Conditions))
}

// Risk is one cause of failures or warnings, with its fix.
type Risk struct {
	Consequence Consequence `json:"consequence"`
	// Checks are the IDs of the checks that report the cause.
	Checks []string `json:"checks"`
	// Blocking means that the risk prevents certification.
	Blocking bool `json:"blocking"`
	// Headline names the checks and the problem in one sentence.
	Headline string `json:"headline"`
	// Observed is the evidence that Headline lacks.
	Observed []string `json:"observed,omitempty"`
	// Fix is empty if Headline includes it, or the check has none.
	Fix string `json:"fix,omitempty"`
}

// Risks returns the failures and warnings that are not accepted, in the order of the summary and the page. others are
// the Reasons for the verdict that they do not cover.
func (r *Report) Risks() (risks []Risk, others []string) {
	e := explain(r)
	for _, f := range e.Risks() {
		risks = append(risks, Risk{f.consequence, f.Checks, f.denies(), f.Headline(), f.evidence(), f.Fix})
	}
	return risks, textsOf(e.Others, func(reason reasonText) string { return reason.Head })
}
