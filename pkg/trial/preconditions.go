package trial

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

const (
	// maxUnstableAttempts is how often Vault may be unstable just before a fault until the trial is abandoned.
	maxUnstableAttempts = 3
	// calmRatio is the fraction of operations that must succeed before a fault. probe.CheckTraffic later requires
	// the same.
	calmRatio = 0.99
)

// ready chooses the fault of a trial and waits until it can be injected: the machine is not overloaded, Vault is healthy
// and has served the load for a while, and the pod that the fault was chosen for is still active. Otherwise it starts
// again, because an earlier problem could not be distinguished from the effect of the fault.
func (p Plan) ready(ctx context.Context, r *conformance.Case, res *Result) (fault.Fault, probe.Span, error) {
	var span probe.Span
	machine := admission{r: r, id: res.ID, shed: r.Traffic.Shed, overload: func(from, to time.Time) string { return Overload(r, from, to) }}
	admit := func() (discarded bool, err error) {
		if discarded, err = machine.wait(ctx); discarded {
			span.Fault = time.Now() // the baseline starts when the load is back
		}
		return discarded, err
	}
	for unstable := 0; ; {
		// Plan.Make may start something that cannot wait long, so the wait comes first.
		if _, err := admit(); err != nil {
			return nil, span, err
		}
		states, err := r.WaitHealthy(ctx, WholeTimeout)
		if err != nil {
			return nil, span, r.Inconclusive("Vault was not healthy before the fault: %w", err)
		}
		active, err := target.OnlyActive(states)
		if err != nil {
			return nil, span, r.ObservationError(err)
		}
		res.Active = active.Pod.Name
		chosen, err := p.choose(ctx, r, states, active)
		if err != nil {
			return nil, span, err
		}
		res.Kind, res.Target = chosen.Kind(), chosen.Target()
		res.Standby = onlyStandbys(res.Target, states)
		if err := r.Traffic.ResetDefaultClient(ctx); err != nil {
			r.Note("cannot start the default client for %s: %v", res.ID, err)
		}

		now := time.Now()
		// Exclude the previous attempt, which ended at span.Fault.
		span = probe.Span{Start: timeline.Later(calmSince(r.Log.Since(now), now), span.Fault)}
		// Add seeded jitter so that faults do not synchronize with one of Vault's timers.
		jitter := time.Duration(r.Rand.Int64N(int64(time.Second)))
		if err := FlowUntil(ctx, r, span.Start.Add(minBaseline+jitter)); err != nil {
			return nil, span, err
		}
		if discarded, err := admit(); err != nil {
			return nil, span, err
		} else if discarded {
			continue
		}
		span.Fault = time.Now()
		why := checkStable(r.Log.Since(span.Start), span, res.Active)
		if why == nil {
			return chosen, span, nil
		}
		if unstable++; unstable == maxUnstableAttempts {
			return nil, span, r.Inconclusive("Vault was not stable before the fault, %d times in a row: %w", maxUnstableAttempts, why)
		}
		r.Repeat(fmt.Errorf("%s was discarded before its injection, because Vault was not stable: %w", res.ID, why))
	}
}

// onlyStandbys reports whether a fault's target is a standby, or a node that runs only standbys.
func onlyStandbys(name string, states []target.PodState) bool {
	hit := slices.DeleteFunc(slices.Clone(states), func(s target.PodState) bool {
		return s.Pod.Name != name && s.Pod.Spec.NodeName != name
	})
	return len(hit) > 0 && !slices.ContainsFunc(hit, func(s target.PodState) bool { return s.IsSelf })
}

// checkStable returns an error if the leader changed or too many operations failed in a span before its fault.
func checkStable(events []timeline.Event, span probe.Span, active string) error {
	roles := map[string]string{}
	leader := ""
	for _, e := range events {
		if e.Kind != timeline.Leader {
			continue
		}
		if roles[e.Subject] = e.Value; e.Value == "active" {
			leader = e.Subject
		}
	}
	if leader != "" && leader != active && roles[active] != "active" {
		return fmt.Errorf("pod %s became active instead of %s", leader, active)
	}
	if seen := probe.Measure(events, span.Start, span.Fault); seen.Total > 0 && seen.Ratio < calmRatio {
		return fmt.Errorf("only %.1f %% of the operations succeeded in %s, want at least %.0f %%", 100*seen.Ratio, Round(span.Fault.Sub(span.Start)), 100*calmRatio)
	}
	return nil
}
