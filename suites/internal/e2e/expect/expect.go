// Package expect compares a report with the results that an end-to-end test requires. It uses statuses, causes and
// objects, so that rewording a message breaks no test.
package expect

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// Other is the cause of a failure for which a check names none.
const Other = report.OtherCause

type outcome string

const (
	passes       outcome = "a pass"
	inapplicable outcome = "not applicable"
	quiet        outcome = "a pass or not applicable"
	silent       outcome = "a pass or not applicable, without warnings"
	warns        outcome = "a warning"
	doesNotWarn  outcome = "no warning"
	fails        outcome = "a failure"
	failsWith    outcome = "a failure that is blocked"
	notRun       outcome = "a skip that is blocked"
	noResult     outcome = "skipped or inconclusive, with a reason"
)

// Result is what one check must report.
type Result struct {
	Check string

	outcome                                  outcome
	cause, object, name, blockedBy, formerly string
}

// Passes requires a pass.
func Passes(check string) Result { return Result{Check: check, outcome: passes} }

// NotApplicable requires that a check does not apply.
func NotApplicable(check string) Result { return Result{Check: check, outcome: inapplicable} }

// Quiet requires that a check passes or does not apply, and so does not prevent certification.
func Quiet(check string) Result { return Result{Check: check, outcome: quiet} }

// Silent is like Quiet, and also permits no warning.
func Silent(check string) Result { return Result{Check: check, outcome: silent} }

// Warns requires a warning that contains the name of an object or a setting, because warnings have no causes. The check
// must be quiet, unless another Result requires it to fail.
func Warns(check, name string) Result { return Result{Check: check, outcome: warns, name: name} }

// Fails requires a finding with a cause, or with one of its instances.
func Fails(check, cause string) Result { return Result{Check: check, outcome: fails, cause: cause} }

// FailsWith requires a failure that is part of the finding of another check.
func FailsWith(check, other string) Result {
	return Result{Check: check, outcome: failsWith, blockedBy: other}
}

// NotRun requires that a restart precondition kept a check from running.
func NotRun(check, gate string) Result { return Result{Check: check, outcome: notRun, blockedBy: gate} }

// NoResult requires that a check neither passes nor fails, and reports why.
func NoResult(check string) Result { return Result{Check: check, outcome: noResult} }

// On requires that the finding is about an object, such as "Service vault".
func (r Result) On(object string) Result {
	r.object = object
	return r
}

// Naming requires that the finding's message contains a name. Use it only where the cause and the object are too general.
func (r Result) Naming(name string) Result {
	r.name = name
	return r
}

// Formerly requires that the acceptances written for a release still cover the finding: one with the cause that the
// release reported, and one with the check alone.
func (r Result) Formerly(cause string) Result {
	r.formerly = cause
	return r
}

// Absent returns what the check must report on a Vault that does not have the problem.
func (r Result) Absent() Result {
	if r.outcome == warns {
		r.outcome = doesNotWarn
		return r
	}
	return Quiet(r.Check)
}

// Blocked reports whether the result is that of NotRun.
func (r Result) Blocked() bool { return r.outcome == notRun }

// Each returns the same result for several checks, whose IDs are separated by spaces.
func Each(result func(check string) Result, checks string) (results []Result) {
	for id := range strings.FieldsSeq(checks) {
		results = append(results, result(id))
	}
	return results
}

// Checks returns the IDs of the checks, without duplicates.
func Checks(results []Result) (ids []string) {
	for _, r := range results {
		if !slices.Contains(ids, r.Check) {
			ids = append(ids, r.Check)
		}
	}
	return ids
}

// Verify returns an error for each result that the report does not have.
func Verify(got *report.Report, results ...Result) error {
	var wrong []error
	for _, r := range results {
		c, found := find(got, r.Check)
		if !found {
			wrong = append(wrong, fmt.Errorf("%s is not in the report, want %s", r.Check, r))
			continue
		}
		if !r.matches(c, mustFail(results, c.ID)) {
			wrong = append(wrong, fmt.Errorf("%s, want %s", describe(c), r))
		}
	}
	return errors.Join(wrong...)
}

// VerifyOnly is like Verify, and also returns an error for each other MUST check with a finding of its own.
func VerifyOnly(got *report.Report, results ...Result) error {
	wrong := []error{Verify(got, results...)}
	for _, c := range got.Checks {
		if c.Outcome() == string(report.Failed) && c.Level == report.Must && !mustFail(results, c.ID) {
			wrong = append(wrong, fmt.Errorf("false alarm: %s", describe(c)))
		}
	}
	return errors.Join(wrong...)
}

// Check returns the result of a check, for assertions that a Result cannot express. A missing check fails the test.
func Check(t testing.TB, got *report.Report, id string) report.Check {
	t.Helper()
	c, found := find(got, id)
	if !found {
		t.Fatalf("the report has no result for %s: %q", id, got.Reasons)
	}
	t.Logf("%s %s: %s", id, c.Status, c.Reason)
	return c
}

func find(got *report.Report, id string) (report.Check, bool) {
	i := slices.IndexFunc(got.Checks, func(c report.Check) bool { return c.ID == id })
	if i < 0 {
		return report.Check{}, false
	}
	return got.Checks[i], true
}

func mustFail(results []Result, check string) bool {
	return slices.ContainsFunc(results, func(r Result) bool { return r.Check == check && r.outcome == fails })
}

func (r Result) matches(c report.Check, mayFail bool) bool {
	isQuiet := c.Status == report.Passed || c.Outcome() == report.NotApplicable
	switch r.outcome {
	case passes:
		return c.Status == report.Passed
	case inapplicable:
		return c.Outcome() == report.NotApplicable
	case quiet:
		return isQuiet
	case silent:
		return isQuiet && len(c.Warnings) == 0
	case warns:
		return (isQuiet || mayFail) && r.namedIn(c.Warnings)
	case doesNotWarn:
		return isQuiet && !r.namedIn(c.Warnings)
	case fails:
		return c.Status == report.Failed && slices.ContainsFunc(c.Findings, r.matchesFinding)
	case failsWith:
		return c.Status == report.Failed && c.BlockedBy == r.blockedBy
	case notRun:
		return c.Status == report.Skipped && c.BlockedBy == r.blockedBy
	case noResult:
		return c.Status != report.Passed && c.Status != report.Failed && c.Reason != ""
	}
	return false
}

func (r Result) matchesFinding(f report.Finding) bool {
	if r.formerly != "" && (!r.acceptedBy(r.formerly, f) || !r.acceptedBy("", f)) {
		return false
	}
	hasCause := strings.HasPrefix(f.Cause+"/", r.cause+"/")
	return hasCause && (r.object == "" || f.Object == r.object) && (r.name == "" || r.namedIn(f.Observed))
}

func (r Result) acceptedBy(cause string, f report.Finding) bool {
	accepting := report.Report{Accepted: []report.Acceptance{{Check: r.Check, Cause: cause}}}
	_, found := accepting.AcceptanceOf(r.Check, f)
	return found
}

func (r Result) namedIn(messages []string) bool {
	return slices.ContainsFunc(messages, func(message string) bool { return strings.Contains(message, r.name) })
}

func (r Result) String() string {
	text := string(r.outcome)
	for _, part := range [][2]string{
		{"with cause", r.cause}, {"formerly", r.formerly}, {"on", r.object}, {"that names", r.name}, {"by", r.blockedBy},
	} {
		if part[1] != "" {
			text += fmt.Sprintf(" %s %q", part[0], part[1])
		}
	}
	return text
}

func describe(c report.Check) string {
	var findings []string
	for _, f := range c.Findings {
		findings = append(findings, f.Identity())
	}
	return fmt.Sprintf("%s is %s (%s) with the findings %q and the warnings %q", c.ID, c.Outcome(), c.Reason, findings, c.Warnings)
}
