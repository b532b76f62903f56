package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// checker evaluates one check at a time or several in parallel, with their timeouts and cleanup.
type checker struct {
	core
	recorder *recorder

	shared      *conformance.Fixtures
	stopTimeout time.Duration
	parallel    *parallelRunner     // nil before the first check
	progress    *progress           // nil before the first check
	steps       map[string]*stepLog // by check ID; nil outside of Ginkgo
}

func newChecker(rec *recorder) *checker {
	return &checker{core: rec.core, recorder: rec, shared: &conformance.Fixtures{}, stopTimeout: stopTimeout}
}

// checkerOutsideRun returns a checker whose record is not saved, for the static parts of checks.
func checkerOutsideRun(t *target.Target, traits target.Traits, accepted []report.Acceptance) *checker {
	plan := plannerOutsideRun(conformance.Options{}, traits)
	return newChecker(newRecorder(plan, newSubject("", t, Clients{}), newResults(accepted), timeline.New(nil), ""))
}

// preparation precedes the body of a check that applies. Its error becomes the result of the check.
type preparation func(context.Context, registered, *conformance.Case) error

// runUnrecorded returns the result of a read-only check without adding it to the report.
func (ck *checker) runUnrecorded(c registered, prepare preparation) (result report.Check) {
	ck.runDetached(ck.runContext(), c, prepare, func(r report.Check) { result = r })
	return result
}

// stopTimeout is how long a check may continue after it was canceled.
const stopTimeout = 30 * time.Second

// runContext returns the context for work that belongs to no check.
func (ck *checker) runContext() context.Context {
	if ck.parallel != nil {
		return ck.parallel.ctx
	}
	return context.Background()
}

// runDetached runs a check outside of its spec. done receives the result before the cleanup, which may hang.
func (ck *checker) runDetached(ctx context.Context, c registered, prepare preparation, done func(report.Check)) {
	spec, cancel := withSpecTimeout(parallelSpec{ctx}, specTimeout(c))
	defer cancel()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
	defer undo.run()
	done(ck.supervise(spec, c, prepare, undo))
}

// supervise evaluates a check, and abandons it if it ignores the end of ctx.
func (ck *checker) supervise(ctx ginkgo.SpecContext, c registered, prepare preparation, undo *cleanUps) report.Check {
	ctx, release := ck.vault.untilStop(ctx, c)
	defer release()
	r := ck.newCase(c.Check, undo.add)

	started := time.Now()
	ended := make(chan report.Check, 1)
	go func() {
		err := outcome.Guard(func() error {
			ended <- ck.evaluate(ctx, c, prepare, r)
			return nil
		})
		if err != nil {
			ended <- evaluation(r).Result(evaluation(r).Conclude(err), time.Since(started))
		}
	}()
	select {
	case result := <-ended:
		return result
	case <-ctx.Done():
	}
	select {
	case result := <-ended:
		return result
	case <-time.After(ck.stopTimeout):
		if c.Kind == conformance.Chaos {
			go ck.keepLateFailure(ended)
		}
		stuck := r.Inconclusive("the check was canceled (%w) and did not stop within %s", context.Cause(ctx), ck.stopTimeout)
		return evaluation(r).Result(evaluation(r).Conclude(stuck), time.Since(started))
	}
}

// keepLateFailure keeps what an abandoned check has proven. It may only have been slow to undo its fault, which the run
// waits for before it writes the report.
func (ck *checker) keepLateFailure(ended <-chan report.Check) {
	result := <-ended
	if result.Status == report.Failed {
		ck.results.store(result)
	}
}

// evaluate runs the body of a check and converts its error to a result.
func (ck *checker) evaluate(ctx ginkgo.SpecContext, c registered, prepare preparation, r *conformance.Case) report.Check {
	started := time.Now()
	inapplicable, applyErr := ck.plan.inapplicable(c.Check)
	checkCtx, cancel := ctx, func() {}
	defer func() { cancel() }()
	var clients *clientVerifier
	err := outcome.Guard(func() error {
		if applyErr != nil {
			return outcome.Inconclusive{Cause: applyErr}
		} else if inapplicable != "" {
			return r.Skip("%s", inapplicable)
		}
		if err := prepare(ctx, c, r); err != nil {
			return err
		}
		clients = ck.guardClients(ctx, c, r)
		if c.Kind == conformance.Chaos || c.MayDisrupt() { // the spec's timeout also covers the load and the clients
			checkCtx, cancel = withSpecTimeout(ctx, checkTimeout(c.Check))
		}
		return ck.vault.afterStop(c, r, ck.plan.skipIfUnsupported(c.Check.ID, c.Body(checkCtx, r)))
	})
	status, _ := outcome.Of(err)
	explained := ck.vault.Guard.Err() != nil && (status == report.Skipped || errors.Is(err, fault.ErrStopped))
	if err != nil && checkCtx.Err() != nil && !explained {
		err = r.Inconclusive("the check was stopped after %s (%w): %w", time.Since(started).Round(time.Second), context.Cause(checkCtx), err)
	}
	if proven := evaluation(r).ProvenFailure(); proven != nil && !conformance.IsFailure(err) {
		err = proven
	}
	failed := conformance.IsFailure(err)
	if failed && clients != nil && ck.vault.target.Reach(checkCtx) == nil {
		_ = r.Proven(err) // the cluster may be lost during the cleanup and the verification of the clients
	}
	if failed && c.MayDisrupt() {
		err = ck.WithPossibleCauses(ctx, err)
	}
	clientErr := outcome.Guard(func() error { return clients.run(ctx, err) })
	if conformance.IsFailure(clientErr) {
		err = r.Proven(withClientFailure(err, clientErr))
	} else if err == nil {
		err = clientErr
	}
	result := evaluation(r).Result(evaluation(r).Conclude(err), time.Since(started)) // the guards may have recorded failed requests
	result.Inapplicable = result.Inapplicable || inapplicable != ""
	if result.Status == report.Failed && ck.vault.target != nil {
		// The failure may be caused by the cluster instead of Vault.
		if apiErr := ck.vault.target.Reach(context.WithoutCancel(ctx)); apiErr != nil {
			if evaluation(r).ProvenFailure() == nil {
				result.Status, result.Findings = report.Inconclusive, nil
			}
			ck.results.recordInfraFailure(fmt.Sprintf("during %s: %v", c.Check.ID, apiErr))
		} else {
			result.Reason = withChangeTimes(context.WithoutCancel(ctx), ck.vault.target, c.Check.Concurrency, result)
			if !failed {
				result.Advice = new(clientsAdvice)
			}
		}
	}
	return ck.withStaticPart(ctx, c, result)
}

// parallelSpec is the context of a body that runs outside of its spec.
type parallelSpec struct{ context.Context }

// SpecReport returns an empty report, because the current spec belongs to another check.
func (parallelSpec) SpecReport() types.SpecReport { return types.SpecReport{} }

// AttachProgressReporter does nothing, for the same reason.
func (parallelSpec) AttachProgressReporter(func() string) func() { return func() {} }

// WrappedContext returns the underlying context.
func (b parallelSpec) WrappedContext() context.Context { return b.Context }

// keep keeps the final result of a check and prints it.
func (ck *checker) keep(c report.Check) {
	ck.results.store(c)
	ck.progress.end(c)
}

func (ck *checker) addFault(f report.Fault) {
	f.Witness = ck.results.secrets.redact(f.Witness)
	ck.recorder.explainTrial(&f)
	ck.progress.fault(f)
	ck.results.change(func() { ck.results.injected = append(ck.results.injected, f) })
}

// cleanUpTimeout limits each function that a check deferred.
const cleanUpTimeout = time.Minute

// cleanUps holds the functions that a check deferred.
type cleanUps struct {
	ctx context.Context // outlives the check

	mu       sync.Mutex
	funcs    []func(context.Context) error
	finished bool
}

// add defers f. If the cleanup has already run, because the check continued after it was canceled, add calls f
// immediately.
func (u *cleanUps) add(f func(context.Context) error) {
	u.mu.Lock()
	finished := u.finished
	if !finished {
		u.funcs = append(u.funcs, f)
	}
	u.mu.Unlock()
	if finished {
		u.call(f)
	}
}

// run calls the deferred functions in reverse order.
func (u *cleanUps) run() {
	u.mu.Lock()
	u.finished = true
	funcs := u.funcs
	u.mu.Unlock()
	for _, f := range slices.Backward(funcs) {
		u.call(f)
	}
}

func (u *cleanUps) call(f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(u.ctx, cleanUpTimeout)
	defer cancel()
	_ = f(ctx) // DeferCleanup has reported the error
}
