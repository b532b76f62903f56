package inject

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// Baseline is the minimum time that the load runs before and after a fault, to show that the fault caused what
	// happened in between. It matches what pkg/promisecheck requires. Between two faults, one period serves both.
	Baseline = 3 * time.Second
	// StablePeriod is the maximum length of that period before a fault.
	StablePeriod = 5 * time.Second
	// maxUnstableAttempts is how often Vault may be unstable just before a fault until the trial is abandoned.
	maxUnstableAttempts = 3
	// stableRatio is the fraction of operations that must succeed before a fault. timeline.CheckTraffic later requires
	// the same.
	stableRatio = 0.99
)

// NotReadyError means that the preflight could not verify that a fault is safe and measurable.
type NotReadyError struct{ error }

func (e NotReadyError) Unwrap() error { return e.error }

// preflight verifies that Vault can recover, chooses the fault, and waits until it can be injected: the machine is not
// overloaded, Vault has served the load for a while, and the same pod is still active. Otherwise it chooses again, because
// an earlier problem could not be distinguished from the effect of the fault.
func (t *Trial) preflight(ctx context.Context, o *Outcome) error {
	err := t.Guard.Check(ctx) // after a violation, Vault may never become healthy or stable
	if err != nil {
		return NotReadyError{err}
	}
	// Other errors are ignored here, because the pod states report them more clearly.
	if _, err := t.Vault.Unsealer(ctx); errors.Is(err, target.ErrNoUnsealer) {
		return fmt.Errorf("%w: it could leave Vault sealed: %w", fault.ErrUnavailable, err)
	}
	t.Fenced = t.Traits.Fence
	var earliest time.Time // excludes a discarded attempt from the baseline
	admit := func() (waited bool, err error) {
		if t.Admit != nil {
			waited, err = t.Admit(ctx)
		}
		if waited {
			earliest = time.Now()
		}
		return waited, err
	}
	for unstable := 0; ; {
		// Choose may start something that cannot wait long, so the wait comes first.
		if _, err := admit(); err != nil {
			return err
		}
		if err := t.choose(ctx, o); err != nil {
			return err
		}
		now := time.Now()
		if t.OwnBaseline {
			earliest = now
		}
		o.Span.Start = timeline.Later(stableSince(t.Log.Since(now), now), earliest)
		t.step("verifying that Vault serves the load and can recover")
		if err := t.flowUntil(ctx, o.Span.Start.Add(Baseline+t.Jitter)); err != nil {
			return NotReadyError{err}
		}
		waited, err := admit()
		if err != nil {
			return err
		} else if waited {
			continue
		}
		if err := t.decide(ctx); err != nil {
			return err
		}
		earliest = time.Now()
		why := checkStable(t.Log.Since(o.Span.Start), timeline.Span{Start: o.Span.Start, Fault: earliest}, o.Active)
		if why == nil {
			return nil
		}
		unstable++
		if unstable == maxUnstableAttempts {
			return NotReadyError{fmt.Errorf("Vault was not stable before the fault, %d times in a row: %w", unstable, why)}
		}
		t.Discarded(fmt.Errorf("%s was discarded before its injection, because Vault was not stable: %w", t.ID, why))
	}
}

// choose sets the fault, unless it could keep Vault down or destroy its data.
func (t *Trial) choose(ctx context.Context, o *Outcome) error {
	t.step("waiting until Vault is healthy")
	pods, err := t.Ready(ctx)
	if err != nil {
		return NotReadyError{fmt.Errorf("Vault was not healthy before the fault: %w", err)}
	}
	active, err := target.OnlyActive(pods)
	if err != nil {
		return NotReadyError{err}
	}
	o.Active = active.Pod.Name
	t.step("preparing the fault")
	t.Fault, err = t.Choose(ctx, pods, active)
	if err != nil {
		return err
	}
	return CheckData(ctx, t.Vault, t.Traits, t.Fault)
}

// CheckData returns fault.ErrUnavailable if a fault could destroy Vault's data, or make autopilot remove a Raft peer.
func CheckData(ctx context.Context, v DataHolder, traits target.Traits, f fault.Fault) error {
	err := checkDataSurvives(ctx, v, traits, f)
	if err == nil {
		err = checkDuration(ctx, v, traits, f)
	}
	if err == nil || errors.Is(err, fault.ErrUnavailable) {
		return err
	}
	return NotReadyError{err}
}

// stableSince returns the time of the last fault or state change in the timeline, but at most StablePeriod before now, because
// older traffic is not a useful baseline. The load that shows recovery from one fault also serves as the baseline of
// the next, even if that belongs to another check.
func stableSince(events []timeline.Event, now time.Time) time.Time {
	since := now.Add(-StablePeriod)
	for _, e := range events {
		switch e.Kind {
		case timeline.Fault, timeline.Leader, timeline.Seal, timeline.Label, timeline.Endpoints:
			since = timeline.Later(since, e.At)
		}
	}
	return since
}

// checkStable returns an error if the leader changed or too many operations failed in a span before its fault.
func checkStable(events []timeline.Event, span timeline.Span, active string) error {
	roles := map[string]string{}
	leader := ""
	for _, e := range timeline.OfKind(events, timeline.Leader) {
		roles[e.Subject] = e.Value
		if e.Value == "active" {
			leader = e.Subject
		}
	}
	if leader != "" && leader != active && roles[active] != "active" {
		return fmt.Errorf("pod %s became active instead of %s", leader, active)
	}
	if seen := probe.Measure(events, span.Start, span.Fault); seen.Total > 0 && seen.Ratio < stableRatio {
		return fmt.Errorf("only %.1f %% of the operations succeeded in %s, want at least %.0f %%",
			100*seen.Ratio, span.Fault.Sub(span.Start).Round(10*time.Millisecond), 100*stableRatio)
	}
	return nil
}
