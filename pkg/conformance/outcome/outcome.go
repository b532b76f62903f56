// Package outcome classifies the errors that checks return. Package conformance creates them, and the runner evaluates
// them. It is not a supported API: in a check, use the methods of conformance.Case.
package outcome

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Of converts a check's error to its status and reason.
func Of(err error) (report.Status, string) {
	if err == nil {
		return report.Passed, ""
	}
	return statusOf(Decisive(err)[0]), err.Error()
}

// Decisive returns the parts of an error that decide its status: the failures, or else the inconclusive parts, or else
// the skipped ones. A check is only not applicable if all parts are.
func Decisive(err error) []error {
	parts := resultsIn(err)
	for _, status := range []report.Status{report.Failed, report.Inconclusive, report.Skipped} {
		matching := slices.DeleteFunc(slices.Clone(parts), func(part error) bool {
			return statusOf(part) != status || status == report.Skipped && errors.As(part, new(NotApplicable))
		})
		if len(matching) > 0 {
			return matching
		}
	}
	return parts
}

// resultsIn splits joined errors. The causes of an inconclusive result are no results of their own.
func resultsIn(err error) (parts []error) {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		switch list := inner.(type) {
		case Inconclusive, MissingEvidence:
			return []error{err}
		case Shared:
			return resultsIn(list.Err)
		case interface{ Unwrap() []error }:
			// fmt.Errorf with several %w describes one error, but Skip and NotApplicable never qualify another one.
			_, isList := inner.(List)
			if isList || isJoin(inner) || errors.As(inner, new(Skipped)) || errors.As(inner, new(NotApplicable)) {
				for _, part := range list.Unwrap() {
					parts = append(parts, resultsIn(part)...)
				}
				return parts
			}
		}
	}
	return []error{err}
}

// statusOf returns the status of an error that is not a list.
func statusOf(err error) report.Status {
	blocked, _ := errors.AsType[report.BlockedError](err)
	switch {
	case blocked.NotRun:
		return report.Skipped
	case errors.As(err, new(MissingEvidence)):
		return report.Inconclusive
	case errors.As(err, new(Skipped)), errors.As(err, new(NotApplicable)), errors.Is(err, fault.ErrUnavailable):
		return report.Skipped
	case errors.Is(err, target.ErrNoPrivilege): // it wraps ErrNoCustody if no key store has another token
		return report.Inconclusive
	case errors.Is(err, target.ErrNoCustody):
		return report.Skipped
	case errors.As(err, new(Inconclusive)), errors.Is(err, fault.ErrNoWitness):
		return report.Inconclusive
	}
	return report.Failed
}

// ErrPanicked marks the result of a check that panicked.
var ErrPanicked = errors.New("the check panicked")

// Guard converts a panic in a check to an inconclusive result. A bug in a check is no evidence about Vault, and must
// not prevent the report.
func Guard(f func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case Inconclusive: // from conformance.Observe
			err = p
		default:
			err = Inconclusive{fmt.Errorf("%w: %v\n%s", ErrPanicked, p, debug.Stack())}
		}
	}()
	return f()
}

const (
	// AsFarAsKnown qualifies the title of a passed check.
	AsFarAsKnown = ", as far as the run could test"
	// NotEvaluated is the format of an audit's warning about a part that it cannot read.
	NotEvaluated = "not fully evaluated by this read-only run: %v"
)

// AddWarning adds a warning to a result, unless the result already has it.
func AddWarning(result *report.Check, w report.Warning) {
	if !slices.Contains(result.Warnings, w.Text) {
		w.Check = result.ID
		result.Warnings = append(result.Warnings, w.Text)
		result.WarningDetails = append(result.WarningDetails, w)
	}
}

// SameCause reports whether one acceptance covers both findings.
func SameCause(a, b report.Finding) bool {
	return a.Cause == b.Cause && a.Object == b.Object && a.Detail == b.Detail
}
