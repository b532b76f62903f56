package outcome

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Skipped, NotApplicable and Inconclusive are the results other than passed and failed.
type (
	Skipped       struct{ Reason string }
	NotApplicable struct{ Reason string }
	Inconclusive  struct{ Cause error }
)

func (e Skipped) Error() string { return e.Reason }

func (e NotApplicable) Error() string { return e.Reason }

func (e Inconclusive) Error() string { return e.Cause.Error() }

func (e Inconclusive) Unwrap() error { return e.Cause }

// ErrNoPod is the failure of a check that needs a Vault pod.
var ErrNoPod = errors.New("no Vault pod was found")

// List is the result of conformance.Join.
type List struct {
	Separator string
	Errs      []error
}

// Shared is a failure with one message and several causes.
type Shared struct {
	Err   error
	Parts []error
}

func (e Shared) Error() string { return e.Err.Error() }

func (l List) Error() string {
	var texts []string
	for _, err := range l.Errs {
		texts = append(texts, err.Error())
	}
	return strings.Join(texts, l.Separator)
}

func (l List) Unwrap() []error { return l.Errs }

func (e Shared) Unwrap() []error { return e.Parts }

// MissingPermission is a permission that an access review denied.
type MissingPermission target.Permission

func (e MissingPermission) Error() string {
	return "the kubeconfig user lacks permission to " + target.Permission(e).String()
}

// maxUnchecked limits the failed requests that the reason of a check names.
const maxUnchecked = 8

// MissingEvidence makes a check inconclusive, whatever the types of its errors are.
type MissingEvidence []error

func (e MissingEvidence) Error() string { return strings.Join(e.Texts(), "; ") }

func (e MissingEvidence) Unwrap() []error { return e }

// Texts describes the first failed requests, and counts the others.
func (e MissingEvidence) Texts() []string {
	var texts []string
	for _, err := range e[:min(len(e), maxUnchecked)] {
		texts = append(texts, err.Error())
	}
	if more := len(e) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("%d more requests failed", more))
	}
	return texts
}

// OnlyDenied reports whether every cause of an error is a missing permission, so that a retry would not help.
func OnlyDenied(err error) bool {
	causes := Joined(err)
	if unchecked, ok := errors.AsType[MissingEvidence](err); ok {
		causes = unchecked
	}
	return !slices.ContainsFunc(causes, func(cause error) bool {
		return !target.Denied(cause) && !errors.As(cause, new(MissingPermission))
	})
}

// Joined splits the result of errors.Join, even if it is wrapped. Any other error is its own only part.
func Joined(err error) []error {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if list, ok := inner.(interface{ Unwrap() []error }); ok && isJoin(inner) {
			var parts []error
			for _, part := range list.Unwrap() {
				parts = append(parts, Joined(part)...)
			}
			return parts
		}
	}
	if err == nil {
		return nil
	}
	return []error{err}
}

// isJoin distinguishes the result of errors.Join from that of fmt.Errorf with several %w, which describes one error.
func isJoin(err error) bool { return reflect.TypeOf(err) == reflect.TypeOf(errors.Join(err, err)) }
