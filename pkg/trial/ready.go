package trial

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

const (
	// attempts is how often Vault may be restless just before a fault until the trial is given up.
	attempts = 3
	// calmRatio is which part of the operations has to succeed before a fault, as probe.CheckTraffic
	// demands afterwards.
	calmRatio = 0.99
)

// ready chooses the fault of a trial and waits until it can be injected: the machine is not overloaded, Vault is healthy
// and has served the load for a while, and the pod that the fault was chosen for is still active. Otherwise it starts
// again, because an earlier problem could not be distinguished from the effect of the fault.
func (p Plan) ready(ctx context.Context, r *conformance.Case, res *Result) (fault.Fault, probe.Span, error) {
	var span probe.Span
	machine := admission{r: r, id: res.ID, overload: func(from, to time.Time) string { return Overload(r, from, to) }}
	admit := func() (discarded bool, err error) {
		if discarded, err = machine.wait(ctx); discarded {
			span.Fault = time.Now().Add(-share) // the baseline starts after the overload
		}
		return discarded, err
	}
	for unstable := 0; ; {
		// Plan.Make may start something that cannot wait long, so the wait comes first.
		if _, err := admit(); err != nil {
			return nil, span, err
		}
		states, err := WaitHealthy(ctx, r.Target)
		if err != nil {
			return nil, span, r.Inconclusive("Vault was not healthy before the fault: %w", err)
		}
		active, err := target.OnlyActive(states)
		if err != nil {
			return nil, span, r.CannotTell(err)
		}
		res.Active = active.Pod.Name
		broken, err := p.choose(ctx, r, states, active)
		if err != nil {
			return nil, span, err
		}
		res.Kind, res.Target = broken.Kind(), broken.Target()

		now := time.Now()
		// What went wrong in the last attempt, which ended at span.Fault, is not seen again.
		span = probe.Span{Start: later(calmSince(r.Log.Since(now), now), span.Fault)}
		// A moment that the seed decides, so that faults do not all hit in step
		// with some timer of Vault.
		jitter := time.Duration(r.Rand.Int64N(int64(time.Second)))
		if err := FlowUntil(ctx, r, span.Start.Add(share+jitter)); err != nil {
			return nil, span, err
		}
		if discarded, err := admit(); err != nil {
			return nil, span, err
		} else if discarded {
			continue
		}
		span.Fault = time.Now()
		why := restless(r.Log.Since(span.Start), span, res.Active)
		if why == nil {
			return broken, span, nil
		}
		if unstable++; unstable == attempts {
			return nil, span, r.Inconclusive("Vault was not stable before the fault, %d times in a row: %w", attempts, why)
		}
		r.Repeat(fmt.Errorf("%s was discarded before its injection, because Vault was not stable: %w", res.ID, why))
	}
}

// restless says what went wrong between the start of a span and its fault; nil if nothing did.
func restless(events []timeline.Event, span probe.Span, active string) error {
	says := map[string]string{}
	leads := ""
	for _, e := range events {
		if e.Kind != timeline.Leader {
			continue
		}
		if says[e.Subject] = e.Value; e.Value == "active" {
			leads = e.Subject
		}
	}
	if leads != "" && leads != active && says[active] != "active" {
		return fmt.Errorf("pod %s became active instead of %s", leads, active)
	}
	if seen := probe.Measure(events, span.Start, span.Fault); seen.Total > 0 && seen.Ratio < calmRatio {
		return fmt.Errorf("only %.1f %% of the operations succeeded in %s, want at least %.0f %%", 100*seen.Ratio, Round(span.Fault.Sub(span.Start)), 100*calmRatio)
	}
	return nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
