package conformance

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
)

// asserter is a Gomega that records whether each assertion had a value to evaluate. Gomega itself passes only a
// message to its fail handler.
type asserter struct {
	*gomega.WithT // holds the settings
	ctx           context.Context
	// begin returns the observation for a new assertion, and the Gomega that runs it.
	begin func(settings gomega.WithT) (*observation, gomega.Gomega)
}

// observation records an assertion's input.
type observation struct {
	observationErr error           // why the latest attempt had no value to evaluate; nil if it had one
	hasReturned    bool            // the polled function has returned at least once
	until          context.Context // ends a Consistently assertion; nil for other assertions

	mismatch error // the result of a Matcher for the latest value
	nested   error // the result of a failed assertion in the latest call of the polled function
	because  error // the description, if it is an error
}

// verdict converts the message of a failed assertion to the check's error.
func (s *observation) verdict(message string) error {
	var final violation
	switch {
	case errors.As(cmp.Or(s.observationErr, s.nested, s.mismatch), &final):
		return final.error
	case s.observationErr != nil:
		return outcome.Inconclusive{Cause: s.observationErr}
	case s.nested != nil, s.mismatch != nil:
		return cmp.Or(s.nested, s.mismatch)
	case s.until != nil && s.until.Err() != nil: // the assertion held until the context ended
		return outcome.Inconclusive{Cause: errors.New(message)}
	}
	return cmp.Or(s.because, errors.New(message))
}

// observationErrorIn returns the error among a function's return values that prevents an evaluation: any error after
// the first value, or a first value that is a check result other than a failure.
func observationErrorIn(values []any) error {
	for i, v := range values {
		err, is := v.(error)
		if !is || reflect.ValueOf(v).Kind() == reflect.Pointer && reflect.ValueOf(v).IsNil() {
			continue
		}
		if i > 0 || !IsFailure(err) || errors.As(err, new(violation)) {
			return err
		}
	}
	return nil
}

// Ω is an alias for Expect.
func (a asserter) Ω(actual any, extra ...any) types.Assertion {
	return a.ExpectWithOffset(0, actual, extra...)
}

// Expect creates an assertion on a value.
func (a asserter) Expect(actual any, extra ...any) types.Assertion {
	return a.ExpectWithOffset(0, actual, extra...)
}

// ExpectWithOffset is like Expect. The offset has no effect, because results do not include source locations.
func (a asserter) ExpectWithOffset(offset int, actual any, extra ...any) types.Assertion {
	s, g := a.begin(*a.WithT)
	s.observationErr = observationErrorIn(append([]any{actual}, extra...))
	return expectation{g.ExpectWithOffset(offset, actual, extra...), s}
}

// Eventually creates an assertion that polls a function until its result matches.
func (a asserter) Eventually(actualOrCtx any, args ...any) types.AsyncAssertion {
	return a.EventuallyWithOffset(0, actualOrCtx, args...)
}

// EventuallyWithOffset is like Eventually.
func (a asserter) EventuallyWithOffset(offset int, actualOrCtx any, args ...any) types.AsyncAssertion {
	s, g := a.begin(*a.WithT)
	_, args = a.watched(s, append([]any{actualOrCtx}, args...))
	return poll{g.EventuallyWithOffset(offset, args[0], args[1:]...), s}
}

// Consistently creates an assertion that polls a function and requires every result to match.
func (a asserter) Consistently(actualOrCtx any, args ...any) types.AsyncAssertion {
	return a.ConsistentlyWithOffset(0, actualOrCtx, args...)
}

// ConsistentlyWithOffset is like Consistently.
func (a asserter) ConsistentlyWithOffset(offset int, actualOrCtx any, args ...any) types.AsyncAssertion {
	s, g := a.begin(*a.WithT)
	s.until, args = a.watched(s, append([]any{actualOrCtx}, args...))
	return poll{g.ConsistentlyWithOffset(offset, args[0], args[1:]...), s}
}

// watched wraps the function in args so that s records its results. It returns the context that ends the
// assertion, which defaults to the check's context.
func (a asserter) watched(s *observation, args []any) (context.Context, []any) {
	isContext := func(arg any) bool { _, is := arg.(context.Context); return is }
	if i := slices.IndexFunc(args, isContext); i >= 0 {
		a.ctx = args[i].(context.Context)
	} else {
		args = append(args, a.ctx)
	}
	for i, arg := range args {
		if polled := reflect.ValueOf(arg); polled.Kind() == reflect.Func {
			args[i] = a.watch(s, polled)
		}
	}
	return a.ctx, args
}

// watch wraps the polled function so that s records whether each call returned a value to evaluate.
func (a asserter) watch(s *observation, polled reflect.Value) any {
	call := polled.Call
	if polled.Type().IsVariadic() {
		call = polled.CallSlice
	}
	return reflect.MakeFunc(polled.Type(), func(in []reflect.Value) []reflect.Value {
		before := *s
		s.observationErr, s.nested = nil, nil
		defer func() { // a failed assertion inside the function panics
			unobserved := s.observationErr != nil && !errors.As(s.observationErr, new(violation))
			if s.hasReturned && unobserved && (a.ctx.Err() != nil || slices.ContainsFunc(in, isCanceled)) {
				s.observationErr, s.nested = before.observationErr, before.nested // a canceled call observes nothing
			}
			s.hasReturned = true
		}()
		if len(in) > 0 && in[0].Type() == reflect.TypeFor[gomega.Gomega]() {
			in = slices.Clone(in)
			in[0] = reflect.ValueOf(a.within(s, in[0].Interface().(*gomega.WithT)))
		}
		out := call(in)
		values := make([]any, len(out))
		for i := range out {
			values[i] = out[i].Interface()
		}
		if err := observationErrorIn(values); err != nil {
			s.observationErr = err
		}
		if last := len(out) - 1; last > 0 && out[last].Type() == reflect.TypeFor[error]() && !out[last].IsNil() {
			out[last] = reflect.ValueOf(plainError{values[last].(error)})
		}
		return out
	}).Interface()
}

// within returns the Gomega for a polled function that makes its own assertions. They record their input in s, the
// observation of the polling assertion.
func (a asserter) within(s *observation, g *gomega.WithT) gomega.Gomega {
	return asserter{WithT: g, ctx: a.ctx, begin: func(settings gomega.WithT) (*observation, gomega.Gomega) {
		inner := &observation{}
		return inner, settings.ConfigureWithFailHandler(func(message string, skip ...int) {
			if cause := cmp.Or(inner.observationErr, inner.mismatch, inner.because); errors.As(cause, new(violation)) {
				s.observationErr = cause
				gomega.StopTrying(cause.Error()).Now()
			}
			s.observationErr, s.nested = inner.observationErr, cmp.Or(inner.mismatch, inner.because)
			g.Fail(message, skip...)
		})
	}}
}

// isCanceled reports whether an argument is a context that has ended.
func isCanceled(in reflect.Value) bool {
	ctx, is := in.Interface().(context.Context)
	return is && ctx.Err() != nil
}

// plainError is an error that Gomega prints as its text, without its fields.
type plainError struct{ error }

func (e plainError) Unwrap() error { return e.error }

func (e plainError) FormattedGomegaError() string { return e.Error() }

// assert evaluates an assertion, and records its matcher's result and a description that is an error.
func (s *observation) assert(evaluate func(types.GomegaMatcher, ...any) bool, m types.GomegaMatcher, description []any) bool {
	if len(description) == 1 {
		if err, is := description[0].(error); is {
			s.because, description = err, nil
		}
	}
	return evaluate(recordedMatcher{m, s}, description...)
}

// expectation is the assertion of Expect.
type expectation struct {
	inner types.Assertion
	*observation
}

func (e expectation) To(m types.GomegaMatcher, d ...any) bool { return e.assert(e.inner.To, m, d) }

func (e expectation) NotTo(m types.GomegaMatcher, d ...any) bool {
	return e.assert(e.inner.NotTo, m, d)
}

func (e expectation) ToNot(m types.GomegaMatcher, d ...any) bool { return e.NotTo(m, d...) }

func (e expectation) Should(m types.GomegaMatcher, d ...any) bool { return e.To(m, d...) }

func (e expectation) ShouldNot(m types.GomegaMatcher, d ...any) bool { return e.NotTo(m, d...) }

func (e expectation) WithOffset(int) types.Assertion { return e }

// Error creates an assertion on the error, which then becomes the evaluated value.
func (e expectation) Error() types.Assertion {
	if IsFailure(e.observationErr) {
		e.observationErr = nil
	}
	return expectation{e.inner.Error(), e.observation}
}

// poll is the assertion of Eventually and Consistently.
type poll struct {
	inner async
	*observation
}

type async = types.AsyncAssertion

func (p poll) To(m types.GomegaMatcher, d ...any) bool { return p.assert(p.inner.To, m, d) }

func (p poll) NotTo(m types.GomegaMatcher, d ...any) bool { return p.assert(p.inner.NotTo, m, d) }

func (p poll) ToNot(m types.GomegaMatcher, d ...any) bool { return p.NotTo(m, d...) }

func (p poll) Should(m types.GomegaMatcher, d ...any) bool { return p.To(m, d...) }

func (p poll) ShouldNot(m types.GomegaMatcher, d ...any) bool { return p.NotTo(m, d...) }

func (p poll) with(inner async) async { return poll{inner, p.observation} }

func (p poll) WithOffset(int) async { return p }

func (p poll) WithTimeout(d time.Duration) async { return p.with(p.inner.WithTimeout(d)) }

func (p poll) Within(d time.Duration) async { return p.WithTimeout(d) }

func (p poll) WithPolling(d time.Duration) async { return p.with(p.inner.WithPolling(d)) }

func (p poll) ProbeEvery(d time.Duration) async { return p.WithPolling(d) }

func (p poll) WithArguments(args ...any) async { return p.with(p.inner.WithArguments(args...)) }

func (p poll) MustPassRepeatedly(n int) async { return p.with(p.inner.MustPassRepeatedly(n)) }

func (p poll) WithContext(ctx context.Context) async {
	if p.until != nil {
		p.until = ctx
	}
	return p.with(p.inner.WithContext(ctx))
}
