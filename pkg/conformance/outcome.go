package conformance

import (
	"errors"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// IsFailure reports whether err, returned by a check, means that the check failed, as opposed to being skipped, not
// applicable or inconclusive. Among joined errors, a failure wins.
func IsFailure(err error) bool {
	status, _ := outcome(err)
	return status == report.Failed
}

// outcome converts a check's error to its status and reason.
func outcome(err error) (report.Status, string) {
	if err == nil {
		return report.Passed, ""
	}
	return statusOf(decisive(err)[0]), err.Error()
}

// decisive returns the parts of an error that decide its status: the failures, or else the inconclusive parts, or else
// the skipped ones. A check is only not applicable if all parts are.
func decisive(err error) []error {
	parts := resultsIn(err)
	for _, status := range []report.Status{report.Failed, report.Inconclusive, report.Skipped} {
		matching := slices.DeleteFunc(slices.Clone(parts), func(part error) bool {
			return statusOf(part) != status || status == report.Skipped && errors.As(part, new(notApplicableError))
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
		case inconclusive, missingEvidence:
			return []error{err}
		case sharedError:
			return resultsIn(list.error)
		case interface{ Unwrap() []error }:
			// fmt.Errorf with several %w describes one error, but Skip and NotApplicable never qualify another one.
			_, isList := inner.(errorList)
			if isList || isJoin(inner) || errors.As(inner, new(skipped)) || errors.As(inner, new(notApplicableError)) {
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
	case errors.As(err, new(missingEvidence)):
		return report.Inconclusive
	case errors.As(err, new(skipped)), errors.As(err, new(notApplicableError)), errors.Is(err, fault.ErrUnavailable):
		return report.Skipped
	case errors.Is(err, target.ErrNoPrivilege): // it wraps ErrNoCustody if no key store has another token
		return report.Inconclusive
	case errors.Is(err, target.ErrNoCustody):
		return report.Skipped
	case errors.As(err, new(inconclusive)), errors.Is(err, fault.ErrNoWitness):
		return report.Inconclusive
	}
	return report.Failed
}
