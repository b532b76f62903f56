package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// finding is one cause of failures or warnings, as shown to the operator: a headline followed by details.
type finding struct {
	Checks                     []string // ids
	Blocks                     []string // ids of the checks that it blocks
	Cause                      string   // set if Checks are blocked by a check that did not fail in this run
	Problem, Cost, Fix, Change string
	Observed                   []string
	Accepted                   string // owner, last day and reason of the acceptance
	NotAccepted                string // why the check's acceptances do not apply
	Tone                       string
	Warning                    bool // no check failed because of it

	consequence Consequence
	id          string   // of the check whose remediation the finding shows
	causes      []string // their permanent names
	objects     []string // what they concern, if the check names it
	reasons     []string // the verdict's reasons that the finding replaces
	parts       []string // the separate observations, if Observed is the check's entire reason
	optional    bool     // its check is a SHOULD
	imminent    bool     // see [Finding.Imminent]
	quotes      bool     // it has no headline of its own, so Problem is the start of Observed
}

// findingsOf returns the failures and warnings of a report, by their consequence. Among equal ones, those that prevent
// certification come first. Accepted findings come last.
func findingsOf(r *Report) []finding {
	warned := inOrder(r.Checks)
	r = r.judged()
	var all []finding
	for _, c := range inOrder(r.Checks) {
		if c.Status != Failed || c.blocked() {
			continue
		}
		for _, f := range failuresOfCheck(r, c) {
			all = withCause(all, f)
		}
	}
	for _, g := range blockedGroups(r) {
		all = withBlocked(r, all, g)
	}
	for _, c := range warned {
		for _, w := range c.TypedWarnings() {
			if !w.NotTested {
				all = withCause(all, warningOf(c, w))
			}
		}
	}
	slices.SortStableFunc(all, func(a, b finding) int {
		return cmp.Or(
			compareFindings(a, b), trueFirst(a.imminent, b.imminent), trueFirst(!a.optional, !b.optional),
			cmp.Compare(len(b.Checks)+len(b.Blocks), len(a.Checks)+len(a.Blocks)),
		)
	})
	names := faultNamesIn(r.Faults)
	for i, f := range all {
		all[i].Problem, all[i].Observed, all[i].parts = names.Replace(f.Problem), textsOf(f.Observed, names.Replace), textsOf(f.parts, names.Replace)
	}
	return all
}

// compareFindings orders the more serious finding first.
func compareFindings(a, b finding) int {
	return cmp.Or(
		trueFirst(a.Accepted == "", b.Accepted == ""),
		compareConsequences(a.consequence, b.consequence),
		trueFirst(a.denies(), b.denies()),
		trueFirst(!a.Warning, !b.Warning),
	)
}

func compareConsequences(a, b Consequence) int {
	return cmp.Compare(slices.Index(consequences, a), slices.Index(consequences, b))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// failuresOfCheck returns a finding for each problem of a failed check. It omits the accepted ones, unless all are.
func failuresOfCheck(r *Report, c Check) (all []finding) {
	causes := r.openFindings(c)
	if len(causes) == 0 {
		causes = c.ownFindings()
	}
	for _, cause := range causes {
		all = withCause(all, failureOf(r, c, cause))
	}
	if len(all) == 1 && len(causes) == len(c.Findings) { // the reason is shorter, because it states their context once
		all[0].parts, all[0].Observed = all[0].Observed, []string{reasonOf(c)}
	}
	return all
}

func failureOf(r *Report, c Check, cause Finding) finding {
	observed := cause.Observed
	if len(observed) == 0 {
		observed = []string{reasonOf(c)}
	}
	f := newFinding(c, cmp.Or(cause.Advice, c.Advice), cause.Cause, observed)
	f.id, f.Tone, f.objects = c.findingID(), "bad", nonEmpty(cause.Object)
	f.imminent = cause.Imminent
	// The verdict on only this check starts with the sentence that the run's verdict has for it.
	blocking, notes := failed(&Report{Checks: []Check{c}, Required: r.Required, Accepted: r.Accepted, Ended: r.Ended})
	if own := append(blocking, notes...); len(own) > 0 {
		f.reasons = own[:1]
	}
	a, accepted := r.accepted(c)
	switch {
	case accepted:
		if own, found := r.AcceptanceOf(c.ID, cause); found && !c.blocked() { // each cause may have another owner
			a = own
		}
		f.Accepted, f.Tone = a.String(), ""
	case !blocks(r, c):
		f.Tone = "warn"
	case !c.blocked():
		f.NotAccepted = r.whyNotAccepted(c, cause)
	}
	return f
}

// whyNotAccepted explains an open finding of a check that has acceptances. It returns "" for any other check.
func (r *Report) whyNotAccepted(c Check, cause Finding) string {
	if a, found := r.AcceptanceOf(c.ID, cause); found {
		return fmt.Sprintf("Its acceptance by %s expired after %s.", a.Owner, a.Until)
	}
	if slices.ContainsFunc(r.Accepted, func(a Acceptance) bool { return a.Check == c.ID && a.Unreviewed }) {
		return "Not accepted: replace the generated owner and reason of its entry."
	}
	if slices.ContainsFunc(r.Accepted, func(a Acceptance) bool { return a.Check == c.ID }) {
		return fmt.Sprintf("This finding is not accepted (%s).", cause.Identity())
	}
	return ""
}

func warningOf(c Check, w Warning) finding {
	f := newFinding(c, w.Advice, w.Cause, []string{w.Text})
	_, instance, _ := strings.Cut(w.Cause, "/")
	f.Warning, f.Tone, f.objects = true, "warn", nonEmpty(instance)
	return f
}

func newFinding(c Check, advice *Advice, cause string, observed []string) finding {
	f := finding{
		Checks: []string{c.ID}, Observed: slices.Clone(observed),
		consequence: consequenceOf(c, advice), id: c.ID, optional: c.Level == Should,
	}
	if advice != nil {
		f.Problem, f.Cost, f.Fix, f.Change = advice.Problem, advice.Cost, advice.Fix, advice.Change
	}
	if f.Problem == "" {
		f.Problem, f.quotes = first(observed[0]), true
	}
	if cause != "" && cause != OtherCause {
		f.causes = []string{cause}
	}
	return f
}

// withCause adds a finding, or merges it with the one that has the same cause.
func withCause(all []finding, f finding) []finding {
	at := slices.IndexFunc(all, f.repeats)
	if at < 0 {
		return append(all, f)
	}
	all[at].merge(f)
	return all
}

// repeats reports whether f has the cause of an earlier finding.
func (f finding) repeats(earlier finding) bool {
	switch {
	case f.Accepted != earlier.Accepted:
		return false
	case f.id == earlier.id && !f.quotes && f.Problem == earlier.Problem && f.Fix == earlier.Fix:
		return true
	case f.id != earlier.id && slices.Equal(f.Observed, earlier.Observed):
		return true
	}
	// Failures with the same cause in different checks already block each other.
	return f.Warning && slices.ContainsFunc(f.causes, func(cause string) bool { return slices.Contains(earlier.causes, cause) })
}

// merge adds a finding with the same cause. The more serious one provides the headline, but a warning never hides a
// failure.
func (f *finding) merge(other finding) {
	main, rest := *f, other
	if cmp.Or(trueFirst(!other.Warning, !f.Warning), compareFindings(other, *f)) < 0 {
		main, rest = other, *f
	}
	if main.Warning == rest.Warning {
		main.Checks = union(f.Checks, other.Checks)
	}
	if rest.denies() {
		main.Tone = rest.Tone
	}
	main.Observed = union(main.Observed, rest.Observed)
	main.causes = union(main.causes, rest.causes)
	main.objects = union(main.objects, rest.objects)
	main.reasons = union(main.reasons, rest.reasons)
	main.imminent = main.imminent || rest.imminent
	main.NotAccepted = cmp.Or(main.NotAccepted, rest.NotAccepted)
	*f = main
}

func union(a, b []string) []string {
	return slices.Concat(a, without(b, func(s string) bool { return slices.Contains(a, s) }))
}

// withBlocked adds blocked checks to the finding of their cause, or as one finding if the cause has none.
func withBlocked(r *Report, all []finding, g blockedGroup) []finding {
	worst := failureOf(r, g.checks[max(0, slices.IndexFunc(g.checks, r.denies))], unknownCause)
	reports := func(f finding) bool { return slices.Contains(f.Checks, g.cause) }
	at := slices.IndexFunc(all, func(f finding) bool { return reports(f) && g.sharesCauseWith(f) })
	if at < 0 {
		at = slices.IndexFunc(all, reports)
	}
	if at < 0 {
		worst.Checks, worst.Cause, worst.reasons = g.ids(), g.cause, []string{g.sentence(r)}
		return append(all, worst)
	}
	f := &all[at]
	f.Blocks, f.reasons = append(f.Blocks, g.ids()...), union(f.reasons, []string{g.sentence(r)})
	if worst.denies() { // the cause may be optional
		f.Tone = worst.Tone
	}
	return all
}

func (g blockedGroup) sharesCauseWith(f finding) bool {
	return slices.ContainsFunc(g.checks, func(c Check) bool {
		return slices.ContainsFunc(c.Findings, func(own Finding) bool { return slices.Contains(f.causes, own.Cause) })
	})
}

// denies reports whether the finding keeps the run from passing.
func (f finding) denies() bool { return f.Tone == "bad" }

// Group is the heading under which the finding is listed.
func (f finding) Group() string {
	if f.Accepted != "" {
		return "Accepted"
	}
	return f.consequence.Title()
}

// Headline is the finding in one sentence.
func (f finding) Headline() string {
	problem := f.Problem
	if f.quotes { // its fix may be at the end
		problem = oneLine(f.Observed[0])
		if more := len(f.Observed) - 1; more > 0 {
			problem += fmt.Sprintf(" (and %d more)", more)
		}
	}
	if f.Warning {
		return english.List(f.Checks) + " warning: " + problem
	}
	line := english.List(f.Checks) + " failed: " + problem
	if f.Cause != "" {
		line = blockedBy(f.Checks, f.Cause) + ": " + problem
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

// Acceptance returns the owner, the last day and the reason as a sentence, or "" if the finding is not accepted.
func (f finding) Acceptance() string {
	if f.Accepted == "" {
		return ""
	}
	return sentence(Capitalized(f.Accepted))
}

// evidence returns the observations that the headline lacks, each as one line.
func (f finding) evidence() []string {
	if f.quotes {
		return textsOf(f.Observed[1:], oneLine)
	}
	return textsOf(f.Observed, oneLine)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// reasonText is a reason for display. If Head is shortened, Rest has the full text.
type reasonText struct{ Head, Rest string }

func (t reasonText) full() string { return cmp.Or(t.Rest, t.Head) }

// otherReasons returns the reasons that no finding covers. It calls shorten for those that are longer than a line.
func otherReasons(findings []finding, reasons []string, shorten func(string) string) []reasonText {
	var rest []reasonText
	for _, reason := range reasons {
		switch {
		case slices.ContainsFunc(findings, func(f finding) bool { return slices.Contains(f.reasons, reason) }):
		case len([]rune(reason)) > longestLine && shorten(reason) != reason:
			rest = append(rest, reasonText{Head: shorten(reason), Rest: reason})
		default:
			rest = append(rest, reasonText{Head: reason})
		}
	}
	return rest
}
