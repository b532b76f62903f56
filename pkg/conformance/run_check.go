package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// stopTimeout is how long a parallel check may continue after it was canceled. It is shorter than the 30 s that
// Ginkgo waits for the spec.
const stopTimeout = 20 * time.Second

// perform is the body of a spec. It runs the check and reports its result to Ginkgo.
func (s *session) perform(ctx ginkgo.SpecContext, c registered) {
	if s == nil {
		ginkgo.Skip("no target is configured: run the specs with conformance.Run")
	}
	s.parallel.waitForConflicts(ctx, c)
	if c.afterLoad() {
		s.beginToStopTraffic(ctx)
	}
	s.tenantsFor(ctx, c)
	if !s.parallel.await(ctx, c) {
		s.record(s.judge(ctx, c, s.newCase(c.check, afterSpec)))
	}
	switch result, began := s.result(c.check.ID); {
	case !began:
		ginkgo.Skip("not started: the run was interrupted")
	case result.Status == report.Failed:
		ginkgo.Fail(result.Reason + "\nsource: " + result.Source)
	case result.Status != report.Passed:
		ginkgo.Skip(string(result.Status) + ": " + result.Reason)
	}
}

// performParallel runs a check for the parallelRunner. That is outside the check's own spec, so it has its own timeout
// and cleans up after itself.
func (s *session) performParallel(ctx context.Context, c registered) {
	started := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, c.withClients(), fmt.Errorf("timed out after %s", c.withClients()))
	defer cancel()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
	defer undo.run()
	r := s.newCase(c.check, undo.add)
	ended := make(chan report.Check, 1)
	go func() { ended <- s.judge(parallelSpec{ctx}, c, r) }()
	select {
	case result := <-ended:
		s.record(result)
		return
	case <-ctx.Done():
	}
	limit := time.NewTimer(s.stopTimeout)
	defer limit.Stop()
	select {
	case result := <-ended:
		s.record(result)
	case <-limit.C: // abandon the goroutine
		stuck := r.Inconclusive("the check was canceled (%w) and did not stop within %s", context.Cause(ctx), s.stopTimeout)
		s.record(r.sum(r.conclude(stuck), time.Since(started)))
	}
}

// newCase returns the Case for a check. later registers a function to run when the check ends.
func (s *session) newCase(check Check, later func(func(context.Context) error)) *Case {
	h := fnv.New64a()
	_, _ = h.Write([]byte(check.ID))
	return &Case{
		Check: check, Target: s.target, Log: s.log, Trials: cmp.Or(s.opts.Trials, check.Trials, 1), Walk: s.opts.Walk, Faults: s.faults,
		Traits: s.traits, audit: s.target != nil && s.target.ReadsOnly(),
		Budget: s.budgets[check.ID].P95, Usual: s.budgets[check.ID].Median, Unsure: s.budgets[check.ID].Unsure, ID: s.runID, Dir: s.dir, session: s, later: later,
		CustodySwitch: s.opts.CustodySwitch, Power: s.opts.Power, Tenants: s.opts.Tenants,
		Proofs:      s.opts.Proofs,
		ProberImage: s.opts.proberImage(), Registry: s.opts.Registry,
		Rand:         rand.New(rand.NewPCG(uint64(s.seed), h.Sum64())),
		measurements: map[string]float64{},
	}
}

// judge runs the body of a check and converts its error to a result.
func (s *session) judge(ctx ginkgo.SpecContext, c registered, r *Case) report.Check {
	s.progress.begin(c)
	started := time.Now()
	inapplicable, applyErr := s.inapplicable(c.check)
	spec, end := ctx, func() {} // ctx is replaced by one with the check's own timeout
	var clients *clientVerifier
	defer func() { end() }()
	err := s.guard(func() error {
		if applyErr != nil {
			return inconclusive{applyErr}
		} else if inapplicable != "" {
			return r.Skip("%s", inapplicable)
		}
		if err := s.heldBack(c); err != nil {
			return err
		}
		if c.check.Last { // it evaluates the entire run, including the bundle
			s.bundleOnce.Do(func() { s.bundleErr = s.bundle(ctx, nil) })
			if s.bundleErr != nil {
				return inconclusive{fmt.Errorf("collecting the diagnostics bundle: %w", s.bundleErr)}
			}
		}
		if c.kind == Chaos {
			traffic, err := s.startTraffic(ctx, r)
			if err != nil {
				return inconclusive{fmt.Errorf("cannot start the load that measures outages: %w", err)}
			}
			r.Traffic = traffic
		}
		clients = s.guardClients(ctx, c, r)
		if c.kind == Chaos || c.mayDisrupt() {
			ctx, end = withSpecTimeout(ctx, c.check.life())
		}
		return s.skipIfUnsupported(c.check.ID, c.body(ctx, r))
	})
	if err != nil && ctx.Err() != nil {
		err = inconclusive{fmt.Errorf("the check was stopped after %s (%w): %w", time.Since(started).Round(time.Second), context.Cause(ctx), err)}
	}
	if proven := r.provenFailure(); proven != nil && !IsFailure(err) {
		err = proven
	}
	failed := IsFailure(err)
	if failed && clients != nil && s.target.Reach(ctx) == nil {
		_ = r.Proven(err) // the cluster may be lost during the cleanup and the verification of the clients
	}
	clientErr := s.guard(func() error { return clients.run(spec, err) })
	if IsFailure(clientErr) {
		err = r.Proven(withClientFailure(err, clientErr))
	} else if err == nil {
		err = clientErr
	}
	result := r.sum(r.conclude(err), time.Since(started)) // the guards may have recorded failed requests
	result.Inapplicable = result.Inapplicable || inapplicable != ""
	if result.Status == report.Failed {
		// The failure may be caused by the cluster instead of Vault.
		if apiErr := s.target.Reach(context.WithoutCancel(ctx)); apiErr != nil {
			if r.provenFailure() == nil {
				result.Status = report.Inconclusive
			}
			s.breakDown(fmt.Sprintf("during %s: %v", c.check.ID, apiErr))
		} else {
			result.Reason = dated(context.WithoutCancel(ctx), s.target, result.Reason)
			if !failed {
				result.Advice = new(clientsAdvice)
			}
		}
	}
	return result
}

// sum converts a check's error to its result.
func (r *Case) sum(err error, took time.Duration) report.Check {
	status, reason := outcome(err)
	if r.Traits.Product == target.ProductOpenBao { // its chart has the same values
		reason = strings.ReplaceAll(reason, "HashiCorp's chart", "OpenBao's chart")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return report.Check{
		ID: r.Check.ID, Area: r.Check.Area, Level: string(r.Check.Level), Assertion: r.Check.Assertion, Source: r.Check.Source,
		Status: status, Reason: reason, Seconds: took.Seconds(), Measurements: maps.Clone(r.measurements), Repeated: slices.Clone(r.tries),
		Warnings: slices.Clone(r.warnings), Coverage: slices.Clone(r.coverage), Expiries: slices.Clone(r.expiries),
		Inapplicable: status == report.Skipped && errors.As(err, new(notApplicableError)), Denied: status == report.Inconclusive && onlyDenied(err),
		Excused: slices.Clone(r.excused),
	}.WithCause(err)
}

// afterSpec makes Ginkgo call f after the spec, even if the spec's body never returns.
func afterSpec(f func(context.Context) error) {
	ginkgo.DeferCleanup(func(ctx ginkgo.SpecContext) {
		_ = f(ctx) // DeferCleanup has reported the error
	}, ginkgo.NodeTimeout(cleanUpTimeout))
}

// parallelSpec is the context of a body that runs outside of its spec.
type parallelSpec struct{ context.Context }

// SpecReport returns an empty report, because the current spec belongs to another check.
func (parallelSpec) SpecReport() types.SpecReport { return types.SpecReport{} }

// AttachProgressReporter does nothing, for the same reason.
func (parallelSpec) AttachProgressReporter(func() string) func() { return func() {} }

// WrappedContext returns the underlying context.
func (b parallelSpec) WrappedContext() context.Context { return b.Context }
