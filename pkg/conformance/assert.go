package conformance

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
)

const (
	// eventuallyTimeout is the default timeout of Eventually. It also applies when a context is given, because
	// waiting for the check's own deadline would leave no time to report a result.
	eventuallyTimeout = 30 * time.Second
	// consistentlyDuration is the default duration of Consistently.
	consistentlyDuration = 5 * time.Second
	// pollingInterval applies to both. It is long because each poll queries every Vault pod.
	pollingInterval = 500 * time.Millisecond
)

// Assertions implements a check with Gomega assertions. It must use g instead of Gomega's global functions. Its
// return value has the same meaning as that of a [Body].
type Assertions func(ctx ginkgo.SpecContext, g gomega.Gomega, r *Case) error

// Assert registers a check like [It], with a body that uses Gomega assertions, such as the matchers of package
// vaultmatch:
//
//	var _ = conformance.Assert(check, conformance.Chaos, func(ctx ginkgo.SpecContext, g gomega.Gomega, r *conformance.Case) error {
//		...
//		g.Eventually(r.Target.State).Within(r.Budget).Should(vaultmatch.HaveOneActive())
//		return nil
//	})
//
// The first failed assertion stops the body, and its message becomes the reason for the failure. If a function
// returns an error together with its value, there is nothing to evaluate, and the check is inconclusive. Therefore
// write
//
//	g.Expect(r.Target.RaftServers(ctx)).To(vaultmatch.HaveVoters(3))
//
// instead of Expect(err).NotTo(HaveOccurred()), which fails the check on an error. Errors from Skip, Inconclusive
// and ObservationError keep their meaning, whether the body returns them or asserts on them.
//
// An error as the description of an assertion, such as that of [Because] or [Case.Inconclusive], becomes the result if
// the assertion fails. So does the error of a [Matcher].
//
// Eventually and Consistently use the check's context by default. A failed assertion in another goroutine stops that
// goroutine, and fails the check if the body has not returned yet.
func Assert(check Check, kind string, body Assertions) bool {
	return register(check, kind, body.evaluate)
}

// evaluate runs the body of a check.
func (body Assertions) evaluate(ctx ginkgo.SpecContext, r *Case) error {
	return r.runAssertions(ctx, func(g gomega.Gomega) error { return body(ctx, g, r) }, func(err error) {
		if ctx.Err() == nil {
			_ = r.Proven(err) // the body's deferred calls may outlast the check's timeout
		}
	})
}

// Intercept runs assertions and returns the result of the first one that fails, without ending the check. Use it in
// a callback that returns an error, or to report several independent failures together.
func (r *Case) Intercept(ctx context.Context, assertions func(g gomega.Gomega)) error {
	return r.runAssertions(ctx, func(g gomega.Gomega) error { assertions(g); return nil }, func(error) {})
}

// runAssertions runs body in a separate goroutine, so that a failed assertion can stop it without a panic, which body
// might recover from. onFailure receives the first failed assertion before the deferred calls of body run.
func (r *Case) runAssertions(ctx context.Context, body func(gomega.Gomega) error, onFailure func(error)) error {
	var failed atomic.Pointer[error]
	g := newAsserter(ctx, r.Check.checkTimeout(), func(err error) {
		isFirst := failed.CompareAndSwap(nil, &err)
		if isFirst {
			onFailure(err)
		}
		runtime.Goexit()
	})
	ended := make(chan error, 1)
	go func() {
		err := r.Inconclusive("the check exited without returning a result")
		defer func() { ended <- err }()
		err = outcome.Guard(func() error { return body(g) })
	}()
	err := <-ended
	if first := failed.Load(); first != nil {
		return *first
	}
	return err
}

// Observe returns the result of a request. If the request failed, it ends the check or [Case.Intercept] with
// [Case.ObservationError]:
//
//	pods := conformance.Observe(r.Target.Pods(ctx))
//
// Like Ginkgo's Fail, it does so with a panic. In a goroutine that the check starts, call it only within Intercept.
func Observe[T any](value T, err error) T {
	Prepare(err)
	return value
}

// Prepare is like [Observe] for a step that returns only an error, such as the creation of a test object.
func Prepare(err error) {
	if err != nil {
		panic(outcome.Inconclusive{Cause: err})
	}
}

// newAsserter returns the Gomega for a check with this timeout. fail receives the result of each failed
// assertion, and must not return.
func newAsserter(ctx context.Context, timeout time.Duration, fail func(error)) gomega.Gomega {
	settings := gomega.NewGomega(nil).(*gomega.WithT)
	settings.EnforceDefaultTimeoutsWhenUsingContexts()
	settings.SetDefaultEventuallyTimeout(min(eventuallyTimeout, timeout/2))
	settings.SetDefaultEventuallyPollingInterval(pollingInterval)
	settings.SetDefaultConsistentlyDuration(min(consistentlyDuration, timeout/2))
	settings.SetDefaultConsistentlyPollingInterval(pollingInterval)
	return asserter{WithT: settings, ctx: ctx, begin: func(settings gomega.WithT) (*observation, gomega.Gomega) {
		s := &observation{}
		return s, settings.ConfigureWithFailHandler(func(message string, _ ...int) { fail(s.verdict(message)) })
	}}
}
