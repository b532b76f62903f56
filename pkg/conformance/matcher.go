package conformance

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
)

// Matcher returns a Gomega matcher for values of type T. The value matches if evaluate returns nil. In [Assert], any
// other error becomes the result of the check unchanged, so it can also be skipped or inconclusive.
func Matcher[T any](evaluate func(T) error) types.GomegaMatcher {
	return &errorMatcher{evaluate: func(actual any) error {
		value, ok := actual.(T)
		if !ok && actual != nil {
			return Violation(outcome.Inconclusive{Cause: fmt.Errorf("the matcher expects a %s, but got a %T", reflect.TypeFor[T](), actual)})
		}
		return evaluate(value)
	}}
}

type errorMatcher struct {
	evaluate func(actual any) error
	mismatch error // of the latest value
}

// Match returns an error unless the result is a match or a plain failure, so that Not and Or cannot make it a pass.
func (m *errorMatcher) Match(actual any) (bool, error) {
	m.mismatch = m.evaluate(actual)
	if IsFailure(m.mismatch) && !errors.As(m.mismatch, new(violation)) {
		return false, nil
	}
	return m.mismatch == nil, m.mismatch
}

func (m *errorMatcher) FailureMessage(any) string { return fmt.Sprint(m.mismatch) }

func (*errorMatcher) NegatedFailureMessage(actual any) string {
	return fmt.Sprintf("the %T matches, want the opposite", actual)
}

// Violation marks the error of a polled function or a [Matcher] as final: Eventually stops instead of retrying, and
// err becomes the result of the check. Use it for an invariant. It returns nil if err is nil.
func Violation(err error) error {
	if err == nil {
		return nil
	}
	return violation{err}
}

type violation struct{ error }

func (v violation) Unwrap() error { return v.error }

// As makes Gomega recognize the error as StopTrying.
func (v violation) As(target any) bool { return errors.As(gomega.StopTrying(v.Error()), target) }

// Because describes an assertion in [Assert]. If the assertion fails, the description replaces Gomega's message, which
// prints entire values and so may contain secrets.
func Because(format string, args ...any) error { return fmt.Errorf(format, args...) }

// recordedMatcher records the result of a matcher in the observation of its assertion.
type recordedMatcher struct {
	types.GomegaMatcher
	observation *observation
}

func (m recordedMatcher) Match(actual any) (bool, error) {
	matches, err := m.GomegaMatcher.Match(actual)
	s := m.observation
	s.mismatch = nil
	switch own, isOwn := m.GomegaMatcher.(*errorMatcher); {
	case isOwn:
		s.mismatch = own.mismatch
	case s.nested != nil: // an assertion in the polled function failed
		s.mismatch = s.nested
	case !IsFailure(err), errors.As(err, new(violation)):
		s.mismatch = err
	case s.because != nil: // the description does not apply to a value that the matcher cannot evaluate
		s.mismatch = outcome.Inconclusive{Cause: fmt.Errorf("the check cannot evaluate a %T with a %T", actual, m.GomegaMatcher)}
	}
	return matches, err
}

func (m recordedMatcher) MatchMayChangeInTheFuture(actual any) bool {
	return types.MatchMayChangeInTheFuture(m.GomegaMatcher, actual)
}
