package report

import "slices"

// explanation is what the terminal and the page show with a verdict.
type explanation struct {
	// Findings are all failed checks, the worst first.
	Findings []finding
	// Why are the reasons that the run did not certify. Notes do not affect the verdict.
	Why, Notes []said
	// Tolerated are the headlines of the findings that do not affect the verdict.
	Tolerated []string
	// Conditions and LeftOut limit what the verdict covers.
	Conditions, LeftOut []string
	Categories          []categoryView
}

func explain(r *Report) explanation {
	e := explanation{Findings: findingsOf(r), Conditions: sentences(r.Conditions), Categories: categoryViews(r)}
	for _, group := range r.LeftOut {
		e.LeftOut = append(e.LeftOut, sentence(list(group.Checks)+": "+group.Reason))
	}
	// Reasons is one list in report.json, so the notes in it are identified by deriving them again.
	notes := notesOf(r.judged())
	isNote := func(reason string) bool { return r.Verdict == Certified || slices.Contains(notes, reason) }
	e.Notes = besides(e.Findings, without(r.Reasons, func(reason string) bool { return !isNote(reason) }))
	others := besides(e.Findings, without(r.Reasons, isNote))

	var failed []said
	for _, f := range e.Findings {
		if f.denies() {
			failed = append(failed, said{Head: f.headline()})
		} else {
			e.Tolerated = append(e.Tolerated, f.headline())
		}
	}
	e.Why = slices.Concat(failed, others)
	if r.Verdict == Infrastructure { // what broke matters most
		e.Why = slices.Concat(others, failed)
	}
	return e
}
