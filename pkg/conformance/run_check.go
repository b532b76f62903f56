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

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// stopTimeout is how long a check may continue after it was canceled.
const stopTimeout = 30 * time.Second

// runInSpec runs the check of the current spec, or waits for it if it runs concurrently. The caller runs undo.
func (s *session) runInSpec(ctx ginkgo.SpecContext, c registered, undo *cleanUps) {
	s.parallel.waitForConflicts(ctx, c)
	if ctx.Err() != nil || s.parallel.await(ctx, c) || s.stoppedEarly() {
		return
	}
	ctx, cancel := withSpecTimeout(ctx, c.specTimeout())
	defer cancel()
	if c.afterLoad() {
		s.beginToStopTraffic(ctx)
	}
	s.tenantsFor(ctx, c)
	s.progress.begin(c)
	s.record(s.supervise(ctx, c, undo))
}

// runParallel runs a check for the parallelRunner.
func (s *session) runParallel(ctx context.Context, c registered) {
	if s.stoppedEarly() {
		return
	}
	s.progress.begin(c)
	s.runDetached(ctx, c, s.record)
}

// runUnrecorded returns the result of a read-only check without adding it to the report.
func (s *session) runUnrecorded(c registered) (result report.Check) {
	s.runDetached(s.runContext(), c, func(r report.Check) { result = r })
	return result
}

// runContext returns the context for work that belongs to no check.
func (s *session) runContext() context.Context {
	if s.parallel != nil {
		return s.parallel.ctx
	}
	return context.Background()
}

// runDetached runs a check outside of its spec. done receives the result before the cleanup, which may hang.
func (s *session) runDetached(ctx context.Context, c registered, done func(report.Check)) {
	spec, cancel := withSpecTimeout(parallelSpec{ctx}, c.specTimeout())
	defer cancel()
	undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
	defer undo.run()
	done(s.supervise(spec, c, undo))
}

// supervise evaluates a check, and abandons it if it ignores the end of ctx.
func (s *session) supervise(ctx ginkgo.SpecContext, c registered, undo *cleanUps) report.Check {
	ctx, release := s.untilStop(ctx, c)
	defer release()
	r := s.newCase(c.check, undo.add)
	r.Faults = s.faultsFor(c)
	started := time.Now()
	ended := make(chan report.Check, 1)
	go func() {
		err := s.guard(func() error {
			ended <- s.evaluate(ctx, c, r)
			return nil
		})
		if err != nil {
			ended <- r.result(r.conclude(err), time.Since(started))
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
	case <-time.After(s.stopTimeout):
		stuck := r.Inconclusive("the check was canceled (%w) and did not stop within %s", context.Cause(ctx), s.stopTimeout)
		return r.result(r.conclude(stuck), time.Since(started))
	}
}

// newCase returns the Case for a check. later registers a function to run when the check ends.
func (s *session) newCase(check Check, later func(func(context.Context) error)) *Case {
	h := fnv.New64a()
	_, _ = h.Write([]byte(check.ID))
	noise := MedianNoise
	if s.ownBudgets[check.ID].Median > 0 {
		noise = 0
	}
	return &Case{
		Check: check, Target: s.target, Log: s.log, Trials: cmp.Or(s.opts.Trials, check.Trials, 1), Walk: s.opts.Walk, Faults: s.faults,
		Traits: s.traits, audit: s.target != nil && s.target.ReadsOnly(),
		Budget: s.budgets[check.ID].P95, MedianBudget: s.budgets[check.ID].Median, Unsure: s.budgets[check.ID].Unsure,
		ID: s.runID, Dir: s.dir, session: s, later: later, steps: s.steps[check.ID],
		CustodySwitch: s.opts.CustodySwitch, Power: s.opts.Power, Tenants: s.opts.Tenants,
		Proofs: s.opts.Proofs, RoutingDelay: s.routing, Noise: noise, Guard: s.stops,
		ProberImage: probe.ChooseImage(s.proberImage(), nil), Registry: s.opts.Registry,
		Rand:         rand.New(rand.NewPCG(uint64(s.seed), h.Sum64())),
		measurements: map[string]float64{},
	}
}

// evaluate runs the body of a check and converts its error to a result.
func (s *session) evaluate(ctx ginkgo.SpecContext, c registered, r *Case) report.Check {
	started := time.Now()
	inapplicable, applyErr := s.inapplicable(c.check)
	checkCtx, cancel := ctx, func() {}
	defer func() { cancel() }()
	var clients *clientVerifier
	err := s.guard(func() error {
		if applyErr != nil {
			return inconclusive{applyErr}
		} else if inapplicable != "" {
			return r.Skip("%s", inapplicable)
		}
		if err := s.prepareCheck(ctx, c, r); err != nil {
			return err
		}
		clients = s.guardClients(ctx, c, r)
		if c.kind == Chaos || c.mayDisrupt() { // the spec's timeout also covers the load and the clients
			checkCtx, cancel = withSpecTimeout(ctx, c.check.checkTimeout())
		}
		return s.afterStop(c, r, s.skipIfUnsupported(c.check.ID, c.body(checkCtx, r)))
	})
	status, _ := outcome(err)
	explained := s.stops.Err() != nil && (status == report.Skipped || errors.Is(err, fault.ErrStopped))
	if err != nil && checkCtx.Err() != nil && !explained {
		err = r.Inconclusive("the check was stopped after %s (%w): %w", time.Since(started).Round(time.Second), context.Cause(checkCtx), err)
	}
	if proven := r.provenFailure(); proven != nil && !IsFailure(err) {
		err = proven
	}
	failed := IsFailure(err)
	if failed && clients != nil && s.target.Reach(checkCtx) == nil {
		_ = r.Proven(err) // the cluster may be lost during the cleanup and the verification of the clients
	}
	if failed && c.mayDisrupt() {
		err = s.WithPossibleCauses(ctx, err)
	}
	clientErr := s.guard(func() error { return clients.run(ctx, err) })
	if IsFailure(clientErr) {
		err = r.Proven(withClientFailure(err, clientErr))
	} else if err == nil {
		err = clientErr
	}
	result := r.result(r.conclude(err), time.Since(started)) // the guards may have recorded failed requests
	result.Inapplicable = result.Inapplicable || inapplicable != ""
	if result.Status == report.Failed && s.target != nil {
		// The failure may be caused by the cluster instead of Vault.
		if apiErr := s.target.Reach(context.WithoutCancel(ctx)); apiErr != nil {
			if r.provenFailure() == nil {
				result.Status, result.Findings = report.Inconclusive, nil
			}
			s.recordInfraFailure(fmt.Sprintf("during %s: %v", c.check.ID, apiErr))
		} else {
			result.Reason = withChangeTimes(context.WithoutCancel(ctx), s.target, c.check.Concurrency, result)
			if !failed {
				result.Advice = new(clientsAdvice)
			}
		}
	}
	return s.withStaticPart(ctx, c, result)
}

// prepareCheck applies the restart preconditions, and starts the monitors and the load if the check needs them.
func (s *session) prepareCheck(ctx context.Context, c registered, r *Case) error {
	if err := s.disruptionBlocked(c); err != nil {
		return err
	}
	if why := s.lacksConsent(c); why != "" {
		return skipped{why}
	}
	err := s.stopBlocks(ctx, c)
	if err != nil {
		return err
	}
	s.startMonitors(ctx, c)
	if c.check.Last { // it evaluates the entire run, including the bundle
		s.bundleOnce.Do(func() { s.bundleErr = s.bundle(ctx, nil) })
		if s.bundleErr != nil {
			return r.Inconclusive("collecting the diagnostics bundle: %w", s.bundleErr)
		}
	}
	if c.kind == Chaos {
		traffic, err := s.startTraffic(ctx, r)
		if err != nil {
			return r.Inconclusive("cannot start the load that measures outages: %w", err)
		}
		r.Traffic = traffic
	}
	if c.custom && c.mayDisrupt() { // it may delete any pod with its own client, and relies on --unseal
		done, err := s.faults.RecordAnyDeletions(ctx, c.specTimeout())
		forbid := s.stops.AllowDeletions()
		r.DeferCleanup(func(context.Context) error { forbid(); return done() })
		if err != nil {
			return r.Inconclusive("%w", err)
		}
	}
	return nil
}

// result converts a check's error to its result.
func (r *Case) result(err error, took time.Duration) report.Check {
	status, reason := outcome(err)
	deciding := errors.Join(decisive(err)...)
	r.mu.Lock()
	defer r.mu.Unlock()
	result := report.Check{
		ID: r.Check.ID, Area: r.Check.Area, Level: string(r.Check.Level), Assertion: r.Check.Assertion, Source: r.Check.Source,
		Title: r.Check.Title, MeasuredOnly: status == report.Passed && r.Check.MeasuredWithout != 0 && r.MeasuresOnly(),
		Status: status, Reason: r.session.redact(r.forProduct(reason)), Seconds: took.Seconds(),
		Measurements: maps.Clone(r.measurements), Repeated: slices.Clone(r.discarded),
		Coverage: slices.Clone(r.coverage), Expiries: slices.Clone(r.expiries),
		Omitted:      slices.Clone(r.omitted),
		Inapplicable: status == report.Skipped && errors.As(deciding, new(notApplicableError)),
		Denied:       status == report.Inconclusive && onlyDenied(err),
		Excused:      slices.Clone(r.excused), BudgetMS: float64(r.Budget.Milliseconds()), Limits: r.Limits(r.Trials),
	}.WithCause(deciding)
	for _, w := range r.warnings {
		addWarning(&result, w.Warning)
	}
	if result.Status == report.Passed {
		result.Verified = r.verifiedTitle()
	}
	if result.Status != report.Failed {
		return result
	}
	result.Findings = r.findingsOf(err)
	// The acceptance of another check's finding must not cover a cause of this one.
	if slices.ContainsFunc(result.Findings, func(f report.Finding) bool { return f.BlockedBy == "" && f.Cause != report.OtherCause }) {
		result.BlockedBy = ""
	}
	return result
}

// forProduct adapts a message to OpenBao, whose chart has the same values.
func (r *Case) forProduct(message string) string {
	if r.Traits.Product != target.ProductOpenBao {
		return message
	}
	return strings.ReplaceAll(message, "HashiCorp's chart", "OpenBao's chart")
}

// parallelSpec is the context of a body that runs outside of its spec.
type parallelSpec struct{ context.Context }

// SpecReport returns an empty report, because the current spec belongs to another check.
func (parallelSpec) SpecReport() types.SpecReport { return types.SpecReport{} }

// AttachProgressReporter does nothing, for the same reason.
func (parallelSpec) AttachProgressReporter(func() string) func() { return func() {} }

// WrappedContext returns the underlying context.
func (b parallelSpec) WrappedContext() context.Context { return b.Context }
