package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

// otherPodFailed is the finding of the check during whose fault another pod crashed or sealed.
var otherPodFailed = conformance.Cause{
	ID: "other-pod-failed", Risk: conformance.RiskOutage,
	Problem: "Vault crashed or sealed in a pod that the fault did not affect",
	Fix: "Read that pod's events and the log of its previous container. Check that its memory limit suffices " +
		"for an active pod, and that its liveness probe tolerates an election.",
}

// haltNotes tells the user in advance how to halt the plan's disruptions, or that they are halted already.
func (in *inspector) haltNotes(ctx context.Context, p Plan) []string {
	if len(p.Disruptions) == 0 {
		return nil
	}
	err := fault.CheckHalt(ctx, in.vault.target.Client, in.vault.target.Cluster, in.vault.target.Namespace)
	if err != nil {
		return []string{"The run would end before its first check: " + err.Error()}
	}
	return []string{fault.HaltNote(in.vault.target)}
}

// startGuard starts to evaluate the stop conditions of a run that disrupts Vault. It fails if runs are halted.
func (rn *runner) startGuard(ctx context.Context) error {
	if len(rn.plan.preview().Disruptions) == 0 {
		return nil
	}
	opts := experiment.GuardOptions{
		Log: rn.recorder.log, Prometheus: prometheusOf(rn.plan.opts), StopIf: rn.plan.opts.StopIf, OnStop: rn.recorder.onStop,
	}
	if !rn.plan.testVault {
		opts.Promises = &inject.Promises{History: rn.recorder.operations, Accepted: rn.checker.acceptsViolations}
	}
	rn.vault.StartGuard(ctx, rn.vault.target, opts)
	err := rn.vault.Guard.Check(ctx)
	if err == nil {
		fmt.Fprintln(rn.plan.opts.Out, bounded.Printable(fault.HaltNote(rn.vault.target)))
	}
	return err
}

// acceptsViolations reports whether the user has accepted the findings that a promise's violations become.
func (ck *checker) acceptsViolations(p report.Promise) bool {
	p.Violations = slices.Clone(p.Violations)
	for i := range p.Violations {
		p.Violations[i].Unjudged = ""
	}
	r := ck.newCase(lookup(p.Violations[0].Check).Check, nil)
	return ck.results.accepts(evaluation(r).Result(r.Violations(p), 0))
}

// onStop ends the run, except after a violation, when the last checks still evaluate the record.
func (rec *recorder) onStop(stop *inject.Stop) {
	slog.Warn(rec.results.secrets.redact(stop.Error()))
	if stop.Condition != inject.Violated {
		rec.results.change(func() { rec.results.interrupted = stop.Error() })
	}
}

// stoppedEarly reports whether a stop condition has ended the run.
func (v *subject) stoppedEarly() bool {
	stop := v.Guard.Stopped()
	return stop != nil && stop.Condition != inject.Violated
}

// stopBlocks returns the result of a disruptive check that must not start because of a stop condition, or nil.
func (v *subject) stopBlocks(ctx context.Context, next registered) error {
	if !next.MayDisrupt() {
		return nil
	}
	err := v.Guard.Check(ctx)
	if errors.Is(err, fault.ErrStopped) {
		return outcome.Skipped{Reason: err.Error()}
	} else if err != nil {
		return outcome.Inconclusive{Cause: err}
	}
	return nil
}

// untilStop returns the context for a check that is about to start. A violation cancels only a disruptive check.
func (v *subject) untilStop(ctx ginkgo.SpecContext, c registered) (_ ginkgo.SpecContext, release func()) {
	own, cancel := context.WithCancelCause(ctx)
	unbind := v.Guard.AfterStop(func() {
		if c.MayDisrupt() || v.stoppedEarly() {
			cancel(v.Guard.Err())
		}
	})
	// The context is not canceled here, because the check's cleanup and shared fixtures may still use it.
	return timeoutSpecContext{ctx, own}, func() { unbind() }
}

// afterStop returns the result of a check whose body has returned err. What the check observed during a stop is no
// evidence, unless it was recorded with Proven.
func (v *subject) afterStop(c registered, r *conformance.Case, err error) error {
	stop := v.Guard.Stopped()
	switch {
	case stop == nil, stop.Condition == inject.Violated && !c.MayDisrupt():
		return err
	case stop.Condition == inject.PodFailed && c.MayDisrupt():
		return r.Proven(otherPodFailed.Wrap("", stop))
	case err == nil:
		return nil
	}
	return outcome.Inconclusive{Cause: stop}
}
