package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// calmSince is since when nothing has become of Vault by a timeline, for Calm at most: what
// clients saw long before a fault says nothing of it. The load that shows that they are served
// after one fault shows that they are before the next, whichever check that is of.
func calmSince(events []timeline.Event, now time.Time) time.Time {
	since := now.Add(-Calm)
	for _, e := range events {
		switch e.Kind {
		case timeline.Fault, timeline.Leader, timeline.Seal, timeline.Label, timeline.Endpoints:
			if e.At.After(since) {
				since = e.At
			}
		}
	}
	return since
}

// sampled is how long what a pod says of itself may take to be in the timeline: the time
// that it has for its answer, and the poll of the prober.
const sampled = 600 * time.Millisecond

// CaughtUp waits until the timeline contains the pod states and the reads and writes through the Service
// up to now, except for at most one operation. Unless several operations hang, it returns sooner than
// Traffic.Caught.
func CaughtUp(ctx context.Context, r *conformance.Case) error {
	now := time.Now()
	return caughtUp(ctx, r, probe.Span{Fault: now.Add(-probe.Lag), End: now})
}

// caughtUp waits until the timeline has everything that clients and pods saw from a fault until the end of its trial.
func caughtUp(ctx context.Context, r *conformance.Case, span probe.Span) error {
	return awaitOperations(func(d time.Duration) error { return r.Traffic.Flow(ctx, d) }, func() bool {
		return r.Log.Operations(span.Fault, span.End) >= due(r.Traffic.Rate(), span.End.Sub(span.Fault))
	})
}

// awaitOperations lets the load flow until all operations that were due have arrived, or for as long as one can take.
func awaitOperations(flow func(time.Duration) error, arrived func() bool) error {
	for limit := time.Now().Add(probe.Lag); ; {
		if err := flow(sampled); err != nil || arrived() || !time.Now().Before(limit) {
			return err
		}
	}
}

// due is how many operations are due in some time at a rate a second, but for one: a
// schedule may meet both ends or none, and clocks are compared anew now and then.
func due(rate float64, length time.Duration) int { return int(rate*length.Seconds()) - 1 }
