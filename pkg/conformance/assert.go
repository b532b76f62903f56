package conformance

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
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
// Eventually and Consistently use the check's context by default. A failed assertion in another goroutine stops that
// goroutine, and fails the check if the body has not returned yet.
func Assert(check Check, kind string, body Assertions) bool {
	return register(check, kind, body.judge)
}

// judge runs the body in a separate goroutine, so that a failed assertion can stop it without a panic, which the body
// might recover from.
func (body Assertions) judge(ctx ginkgo.SpecContext, r *Case) error {
	var failed atomic.Pointer[error]
	g := newAsserter(ctx, r.Check.life(), func(err error) {
		if failed.CompareAndSwap(nil, &err) && IsFailure(err) && ctx.Err() == nil {
			_ = r.Proven(err) // the body's deferred calls may outlast the check's timeout
		}
		runtime.Goexit()
	})
	ended := make(chan error, 1)
	go func() {
		err := r.Inconclusive("the check exited without returning a result")
		defer func() { ended <- err }()
		err = r.session.guard(func() error { return body(ctx, g, r) })
	}()
	err := <-ended
	if first := failed.Load(); first != nil {
		return *first
	}
	return err
}

// newAsserter returns the Gomega for a check whose timeout is life. fail receives the result of each failed
// assertion, and must not return.
func newAsserter(ctx context.Context, life time.Duration, fail func(error)) gomega.Gomega {
	settings := gomega.NewGomega(nil).(*gomega.WithT)
	settings.EnforceDefaultTimeoutsWhenUsingContexts()
	settings.SetDefaultEventuallyTimeout(min(eventuallyTimeout, life/2))
	settings.SetDefaultEventuallyPollingInterval(pollingInterval)
	settings.SetDefaultConsistentlyDuration(min(consistentlyDuration, life/2))
	settings.SetDefaultConsistentlyPollingInterval(pollingInterval)
	return asserter{WithT: settings, ctx: ctx, begin: func(settings gomega.WithT) (*observation, gomega.Gomega) {
		s := &observation{}
		return s, settings.ConfigureWithFailHandler(func(message string, _ ...int) { fail(s.verdict(message)) })
	}}
}
