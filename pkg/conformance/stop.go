package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// otherPodFailed is the finding of the check during whose fault another pod crashed or sealed.
var otherPodFailed = Cause{
	ID: "other-pod-failed", Risk: RiskOutage,
	Problem: "Vault crashed or sealed in a pod that the fault did not affect",
	Fix: "Read that pod's events and its log (kubectl logs --previous). Check that its memory limit suffices for an " +
		"active pod, and that its liveness probe tolerates an election.",
}

// haltNotes tells the user in advance how to halt the plan's disruptions, or that they are halted already.
func (s *session) haltNotes(ctx context.Context, p Plan) []string {
	if len(p.Disruptions) == 0 {
		return nil
	}
	err := fault.CheckHalt(ctx, s.target.Client, s.target.Cluster, s.target.Namespace)
	if err != nil {
		return []string{"The run would end before its first check: " + err.Error()}
	}
	return []string{fault.HaltNote(s.target)}
}

// startGuard starts to evaluate the stop conditions of a run that disrupts Vault. It fails if runs are halted.
func (s *session) startGuard(ctx context.Context) error {
	if len(s.plan().Disruptions) == 0 {
		return nil
	}
	opts := inject.GuardOptions{Vault: s.target, Env: s.faults, Claim: s.claim, Log: s.log, OnStop: s.onStop}
	if !s.testVault {
		opts.Promises = &inject.Promises{History: s.operations, Accepted: s.acceptsViolations}
	}
	s.stops = inject.StartGuard(ctx, opts)
	err := s.stops.Check(ctx)
	if err == nil {
		fmt.Fprintln(s.opts.Out, bounded.Printable(fault.HaltNote(s.target)))
	}
	return err
}

// operations returns the client history so far.
func (s *session) operations() []history.Op {
	prober := s.sampler.Load()
	if prober == nil {
		return nil
	}
	return prober.AppendHistory(nil)
}

// acceptsViolations reports whether the user has accepted the findings that a promise's violations become.
func (s *session) acceptsViolations(p report.Promise) bool {
	p.Violations = slices.Clone(p.Violations)
	for i := range p.Violations {
		p.Violations[i].Unjudged = ""
	}
	r := s.newCase(lookup(p.Violations[0].Check).check, nil)
	return s.accepts(r.result(r.Violations(p), 0))
}

// onStop ends the run, except after a violation, when the last checks still evaluate the record.
func (s *session) onStop(stop *inject.Stop) {
	slog.Warn(s.redact(stop.Error()))
	writes := judge.Durability(s.operations())
	if len(writes.Broken()) > 0 { // the check that evaluates the history may not run
		s.history.CompareAndSwap(nil, &writes)
	}
	if stop.Condition == inject.Violated {
		return
	}
	s.note(timeline.End, "", "stopped early") // Vault is not to blame for the consequences of a second failure
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = stop.Error()
}

// stoppedEarly reports whether a stop condition has ended the run.
func (s *session) stoppedEarly() bool {
	stop := s.stops.Stopped()
	return stop != nil && stop.Condition != inject.Violated
}

// stopBlocks returns the result of a disruptive check that must not start because of a stop condition, or nil.
func (s *session) stopBlocks(ctx context.Context, next registered) error {
	if !next.mayDisrupt() {
		return nil
	}
	err := s.stops.Check(ctx)
	if errors.Is(err, fault.ErrStopped) {
		return skipped{err.Error()}
	} else if err != nil {
		return inconclusive{err}
	}
	return nil
}

// untilStop returns the context for a check that is about to start. A violation cancels only a disruptive check.
func (s *session) untilStop(ctx ginkgo.SpecContext, c registered) (_ ginkgo.SpecContext, release func()) {
	own, cancel := context.WithCancelCause(ctx)
	unbind := s.stops.AfterStop(func() {
		if c.mayDisrupt() || s.stoppedEarly() {
			cancel(s.stops.Err())
		}
	})
	// The context is not canceled here, because the check's cleanup and shared fixtures may still use it.
	return timeoutSpecContext{ctx, own}, func() { unbind() }
}

// afterStop returns the result of a check whose body has returned err. What the check observed during a stop is no
// evidence, unless it was recorded with Proven.
func (s *session) afterStop(c registered, r *Case, err error) error {
	stop := s.stops.Stopped()
	switch {
	case stop == nil, stop.Condition == inject.Violated && !c.mayDisrupt():
		return err
	case stop.Condition == inject.PodFailed && c.mayDisrupt():
		return r.Proven(otherPodFailed.Wrap("", stop))
	case err == nil:
		return nil
	}
	return inconclusive{stop}
}
