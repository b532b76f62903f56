package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// Judge sets the verdict, reasons and categories of r. required lists the IDs of the checks that the profile
// requires: each must be present and pass, even if its level is SHOULD.
//
// The most serious result determines the verdict: first an infrastructure failure; then a failed MUST check, a
// violated promise, a regression from the baseline or an enforced slowdown; then missing evidence. Reasons also lists
// the less serious results.
func Judge(r *Report, required []string) {
	r.Schema = Schema
	r.Required = sortedIDs(required)

	r.unblock()
	for i, c := range r.Checks {
		if c.Status == Failed && !c.blocked() {
			r.Checks[i].Advice = r.adviceOf(c)
		}
	}
	r.Categories = r.CategoryResults()
	r.Verdict, r.Reasons = r.evaluate()
	if r.Upgrade != nil {
		r.Upgrade.Answer = string(r.Answer())
	}
}

// evaluate derives the verdict and its reasons from the results.
func (r *Report) evaluate() (verdict Verdict, reasons []string) {
	judged := r.judged()
	broken, _ := failures(judged)
	open := unproven(judged)
	required := slices.IndexFunc(r.LeftOut, func(group LeftOut) bool { return group.Required })

	var why []string
	switch {
	case r.Broken != "":
		verdict = Infrastructure
		why = append(why, sentence("The run could not be completed: "+r.Broken))
	case len(broken) > 0:
		verdict = NotCertified
	case len(open) > 0:
		verdict = VerdictInconclusive
	case len(r.Chosen) > 0:
		verdict = VerdictPassed
		others := without(r.Required, func(id string) bool { return slices.Contains(r.Chosen, id) })
		why = append(why, fmt.Sprintf("Vault is not certified by this run: profile %s also requires %s that the run did not select.", r.Profile, english.Count(len(others), "check")))
	case required >= 0:
		verdict = VerdictPassed
		why = append(why, sentence(fmt.Sprintf("Vault is not certified by this run, which left out %s: %s",
			english.List(r.LeftOut[required].Checks), r.LeftOut[required].Reason)))
	default:
		verdict = Certified
	}
	// The list is never nil, so that JSON has [] instead of null.
	return verdict, append([]string{}, slices.Concat(why, broken, open, notesOf(judged))...)
}

// notesOf returns the sentences of Reasons that do not affect the verdict.
func notesOf(judged *Report) []string {
	_, notes := failures(judged)
	if len(judged.LongerBudgets) > 0 {
		notes = append(notes, sentence("This run used longer budgets than the defaults (--budgets): "+strings.Join(judged.LongerBudgets, ", ")))
	}
	return slices.Concat(notes, inapplicable(judged), exempt(judged), sentences(judged.Remarks))
}

// judged returns the part of the report that the verdict is based on. If checks were selected, only those count.
func (r *Report) judged() *Report {
	if len(r.Chosen) == 0 {
		return r
	}
	some := *r
	some.Checks, some.Required, some.Gaps = nil, nil, nil
	for _, c := range r.Checks {
		if !slices.Contains(r.Chosen, c.ID) {
			continue
		}
		some.Checks = append(some.Checks, c)
		if c.applicable() || slices.Contains(r.Required, c.ID) {
			some.Required = append(some.Required, c.ID)
		}
	}
	return &some
}

// ExitCode returns the process exit code for a verdict: 0 if certified or the selected checks passed, 1 if not
// certified, 2 if inconclusive, and 3 for an infrastructure failure.
func ExitCode(v Verdict) int { return v.form().exitCode }

// Answer is a verdict in the words of the gate, the drill and an upgrade.
type Answer string

// The answers.
const (
	Go         Answer = "go"
	No         Answer = "no"
	CannotTell Answer = "cannot tell"
)

// Answer returns the answer that stands for the verdict of r.
func (r *Report) Answer() Answer { return r.Verdict.form().answer }

// verdictForm is how the outputs present a verdict.
type verdictForm struct {
	exitCode int
	status   Status // provides the color and the symbol
	title    string
	answer   Answer
}

var verdictForms = map[Verdict]verdictForm{
	Certified:           {0, Passed, "Certified", Go},
	VerdictPassed:       {0, Passed, "Passed", Go},
	NotCertified:        {1, Failed, "Not certified", No},
	VerdictInconclusive: {2, Inconclusive, "Inconclusive", CannotTell},
	Infrastructure:      {3, Inconclusive, "No verdict", CannotTell},
}

// form treats an unknown verdict as inconclusive.
func (v Verdict) form() verdictForm {
	return cmp.Or(verdictForms[v], verdictForms[VerdictInconclusive])
}

// failures returns the reasons that prevent certification, and separately the notes that do not.
func failures(r *Report) (blocking, notes []string) {
	blocking, notes = failed(r)
	var accepted []string
	for _, c := range r.Checks {
		// A regression requires the check's own acceptance. If its cause also failed in the baseline, the cause's
		// acceptance was granted for a smaller problem.
		if c.Status == Failed && r.Accepts(c) {
			accepted = append(accepted, c.ID)
		}
	}
	worse, lived := r.Baseline.regressions(accepted)
	return slices.Concat(blocking, worse, r.slowdownTexts(true)), slices.Concat(notes, lived, r.Baseline.notes())
}

// failed describes the failures that prevent certification, and separately the failed checks that do not.
func failed(r *Report) (blocking, notes []string) {
	for _, c := range inOrder(r.Checks) {
		if c.Status != Failed || c.blocked() {
			continue
		}
		switch a, accepted := r.accepted(c); {
		case accepted:
			notes = append(notes, sentence(fmt.Sprintf("%s failed, which is %s. Observed: %s", c.ID, a, reasonOf(c))))
		case blocks(r, c):
			blocking = append(blocking, sentence(r.unaccepted(c)))
		default:
			notes = append(notes, sentence(fmt.Sprintf("%s failed, which is only a warning because its level is SHOULD: %s", c.ID, reasonOf(c))))
		}
	}
	for _, g := range blockedGroups(r) {
		if g.denies(r) {
			blocking = append(blocking, g.sentence(r))
		} else {
			notes = append(notes, g.sentence(r))
		}
	}
	notes = append(notes, r.AcceptanceHints()...)
	violated, _ := unreportedViolations(r)
	blocking = append(blocking, violated...)
	return append(blocking, lostWrites(r)...), notes
}

// lostWrites describes the faults that lost acknowledged writes.
func lostWrites(r *Report) (lost []string) {
	for _, f := range inTime(r.Faults) {
		if f.AckedWritesLost > 0 {
			lost = append(lost, fmt.Sprintf("%s (%s of %s) lost %s that Vault had acknowledged.",
				f.ID, f.Kind, f.Target, english.Count(f.AckedWritesLost, "write")))
		}
	}
	return lost
}

// unproven describes the evidence that certification requires and the run did not provide.
func unproven(r *Report) []string {
	open := append(missingProof(r), unverifiedPromises(r)...)
	if len(open) == 0 && !slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Status == Passed && blocks(r, c) }) {
		return []string{"No MUST check passed, so there is no evidence for certification."}
	}
	return open
}

// missingProof lists what the run was to prove and did not.
func missingProof(r *Report) []string {
	var open []string
	if r.Interrupted != "" {
		open = append(open, sentence("The run was interrupted: "+r.Interrupted))
	}
	if len(r.Checks) == 0 {
		open = append(open, "No check was run.")
	}
	open = append(open, withoutResult(r)...)
	open = append(open, sentences(r.Gaps)...)
	if absent := r.absentChecks(); len(absent) > 0 {
		open = append(open, fmt.Sprintf("The profile requires %s, which %s not run.", english.List(absent), english.Plural(len(absent), "was", "were")))
	}
	_, doubtful := unreportedViolations(r)
	return slices.Concat(open, missingWitnesses(r), doubtful, r.Baseline.open())
}

// absentChecks returns the IDs of the required checks that the report lacks.
func (r *Report) absentChecks() []string {
	ids := textsOf(r.Checks, func(c Check) string { return c.ID })
	return without(r.Required, func(id string) bool { return slices.Contains(ids, id) })
}

// missingWitnesses describes the faults that have no witness.
func missingWitnesses(r *Report) (missing []string) {
	for _, f := range inTime(r.Faults) {
		if !f.Witnessed() {
			missing = append(missing, fmt.Sprintf("%s (%s of %s) has no witness: nothing confirms that the fault took effect.",
				f.ID, f.Kind, f.Target))
		}
	}
	return missing
}

// withoutResult lists the required checks that were skipped or inconclusive.
func withoutResult(r *Report) []string {
	var open gaps
	for _, c := range inOrder(r.Checks) {
		switch {
		case c.Status == Passed || c.Status == Failed || !blocks(r, c):
		case c.Status == Skipped:
			open.group("skipped: "+reasonOf(c), c.ID)
		default:
			open.group("inconclusive: "+reasonOf(c), c.ID)
		}
	}
	return open.sentences("was", "were")
}

// inapplicable lists the checks that do not apply to the target, except those that were only left untested.
func inapplicable(r *Report) []string {
	var notRequested gaps
	for _, c := range inOrder(r.Checks) {
		// A check that was left out for lack of access explains that in its warning.
		if !c.applicable() && !blocks(r, c) && !r.leftUntested(c) && !slices.Contains(c.Warnings, c.Reason) {
			notRequested.group("not applicable to this Vault: "+reasonOf(c), c.ID)
		}
	}
	return notRequested.sentences("is", "are")
}

// exempt lists the checks that the documented role of a read-only run cannot evaluate completely.
func exempt(r *Report) []string {
	var partial gaps
	for _, c := range inOrder(r.Checks) {
		for _, access := range c.Excused {
			partial.group("not fully evaluated, because an audit may not "+access, c.ID)
		}
	}
	return partial.sentences("was", "were")
}

// gaps groups the checks without a result by reason, so that an unreachable cluster is reported once and not per check.
type gaps struct {
	reasons []string // status and reason, in order of appearance
	ids     map[string][]string
}

func (g *gaps) group(reason, id string) {
	if g.ids == nil {
		g.ids = map[string][]string{}
	}
	if len(g.ids[reason]) == 0 {
		g.reasons = append(g.reasons, reason)
	}
	g.ids[reason] = append(g.ids[reason], id)
}

// sentences returns one sentence per reason, with the singular or the plural verb.
func (g *gaps) sentences(one, many string) []string {
	var out []string
	for _, reason := range g.reasons {
		ids := g.ids[reason]
		out = append(out, sentence(fmt.Sprintf("%s %s %s", english.List(ids), english.Plural(len(ids), one, many), reason)))
	}
	return out
}

// blocks reports whether certification depends on c. Any level other than SHOULD counts as MUST, so that a typo in the
// catalog cannot make a check optional.
func blocks(r *Report, c Check) bool {
	if !c.applicable() && !slices.Contains(r.Required, c.ID) {
		return false
	}
	return c.Level != Should || slices.Contains(r.Required, c.ID)
}

// reasonOf returns a check's reason, or a placeholder if it has none.
func reasonOf(c Check) string {
	if reason := strings.TrimSpace(c.Reason); reason != "" {
		return reason
	}
	if c.Assertion != "" {
		return "no reason was given (the requirement is: " + c.Assertion + ")"
	}
	return "no reason was given"
}

func sentences(all []string) []string { return textsOf(all, sentence) }

// sentence makes s one line that ends with a period.
func sentence(s string) string {
	s = oneLine(s)
	if strings.HasSuffix(s, ".") || strings.HasSuffix(s, "!") || strings.HasSuffix(s, "?") || strings.HasSuffix(s, "…") {
		return s
	}
	return s + "."
}
