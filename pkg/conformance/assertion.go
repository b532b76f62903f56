package conformance

import (
	"context"
	"time"

	"github.com/onsi/gomega/types"
)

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
