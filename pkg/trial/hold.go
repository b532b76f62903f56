package trial

import (
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Overtime returns how much longer than its Plan.Hold a fault with the check's budget can be held while clients are
// not served. Add it to the Duration of the fault, whose expiry would otherwise end the outage.
func Overtime(r *conformance.Case) time.Duration { return overtime(r.Budget + r.Unsure) }

// overtime leaves room for the delay that an overloaded machine can explain at least.
func overtime(budget time.Duration) time.Duration {
	return timeline.LeastSlowdown*budget + 2*probe.ServedFor
}

// holding keeps a fault in place until clients are served despite it.
type holding struct {
	// budget includes the margin in which an outage is inconclusive.
	budget time.Duration
	rate   func() float64
	flow   func(context.Context, time.Duration) error
	// observe returns the events and the state of the machine since the injection.
	observe func(ActiveFault) Result

	// ended is set if the wait ended without an error, and served if clients were served by then.
	ended, served bool
}

func holdOnCluster(r *conformance.Case, budget time.Duration) *holding {
	return &holding{
		budget: budget + r.Unsure,
		rate:   r.Traffic.Rate,
		flow:   func(ctx context.Context, d time.Duration) error { return r.ObservationError(r.Traffic.Flow(ctx, d)) },
		observe: func(hit ActiveFault) Result {
			events := r.Log.Since(hit.At)
			m := r.Traffic.Machine(events, hit.At, time.Now())
			return Result{Events: events, Late: m.Late, Contention: m.Contention, Apart: r.Traffic.Apart, Vault: r.Traits}
		},
	}
}

// after returns an observer that calls the plan's own and then waits.
func (h *holding) after(own observer) observer {
	return func(ctx context.Context, hit ActiveFault) error {
		if err := own(ctx, hit); err != nil {
			return err
		}
		return h.wait(ctx, hit)
	}
}

// wait returns once clients are served, or the outage is too long for the budget.
func (h *holding) wait(ctx context.Context, hit ActiveFault) error {
	for limit := time.Now().Add(overtime(h.budget)); ; {
		res := h.observe(hit)
		until := time.Now().Add(-inject.SamplingDelay)
		h.served = probe.Served(res.Events, hit.At, until, h.rate())
		res.Outage = probe.Total(probe.Outages(res.Events, hit.At, until))
		failing := res.Outage.Open
		res.Outage.Open = false // so that atBest subtracts the machine's delay
		if h.served || failing && res.atBest().Length() > h.budget || !time.Now().Before(limit) {
			h.ended = true
			return nil
		}
		if err := h.flow(ctx, bypassPollInterval); err != nil {
			return err
		}
	}
}

// total returns the sum of a trial's outages. undo is when the undo began, or zero if the fault was not held.
func (h *holding) total(outages []probe.Window, undo time.Time) probe.Window {
	sum := totalUntilUndo(outages, undo)
	if h.ended { // the wait also notices requests that fail only now and then
		sum.CutShort = !h.served && sum.Failed > 0
	}
	return sum
}

// totalUntilUndo returns the sum of outages, as a lower bound if one of them lasted until the undo began. A request that
// was still pending at that time does not count, because the undo itself may have delayed it.
func totalUntilUndo(outages []probe.Window, undo time.Time) probe.Window {
	sum := probe.Total(outages)
	sum.CutShort = slices.ContainsFunc(outages, func(w probe.Window) bool {
		return w.Start.Add(probe.Patience).Before(undo) && !w.End.Before(undo)
	})
	return sum
}
