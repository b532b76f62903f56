package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// bypassPollInterval is how often the timeline is searched for a failover.
const bypassPollInterval = 500 * time.Millisecond

// FlowUntilBypassed keeps the load running until the active Service routes to another pod and that pod has
// served clients for a few seconds, or until limit. A fault that only has to outlast the failover can end
// at that point.
func FlowUntilBypassed(ctx context.Context, r *conformance.Case, hit ActiveFault, limit time.Time) error {
	recovered := servedBySuccessor
	if LeadsToActive(r.Traits) {
		recovered = bypassed
	}
	for time.Now().Before(limit) {
		seen := probe.Hit{At: hit.At, Until: time.Now().Add(-inject.SamplingDelay), Active: hit.Active, Service: r.Target.ActiveService}
		if recovered(r.Log.Since(hit.At), seen, r.Traffic.Rate()) {
			return nil
		}
		if err := r.Traffic.Flow(ctx, min(bypassPollInterval, time.Until(limit))); err != nil {
			return r.ObservationError(err)
		}
	}
	return nil
}

// bypassed reports whether, for the last inject.Baseline before hit.Until, the Service routed only to a new active pod
// and no operation failed.
func bypassed(events []timeline.Event, hit probe.Hit, rate float64) bool {
	return servedSince(Result{At: hit.At, Phases: probe.Phases(events, hit)}.Routed(), events, hit, rate)
}

// servedBySuccessor is like bypassed for a Service that selects all pods, where electing another pod is sufficient.
func servedBySuccessor(events []timeline.Event, hit probe.Hit, rate float64) bool {
	return servedSince(Result{At: hit.At, Phases: probe.Phases(events, hit)}.Elected(), events, hit, rate)
}

func servedSince(takeover time.Time, events []timeline.Event, hit probe.Hit, rate float64) bool {
	since := hit.Until.Add(-inject.Baseline)
	if takeover.IsZero() || takeover.After(since) {
		return false
	}
	// Operations that hang on a connection to the old pod appear in the timeline only after they time out.
	// A single hanging operation is not detected here; see inject.ExpectedOperations.
	completed := probe.Measure(events, hit.At, hit.Until).Total
	return completed >= inject.ExpectedOperations(rate, hit.Until.Sub(hit.At)) && len(probe.Outages(events, since, hit.Until)) == 0
}
