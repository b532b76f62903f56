package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// calmSince returns the time of the last fault or state change in the timeline, but at most Calm before now, because
// older traffic is not a useful baseline. The load that shows recovery from one fault also serves as the baseline of
// the next, even if that belongs to another check.
func calmSince(events []timeline.Event, now time.Time) time.Time {
	since := now.Add(-Calm)
	for _, e := range events {
		switch e.Kind {
		case timeline.Fault, timeline.Leader, timeline.Seal, timeline.Label, timeline.Endpoints:
			since = timeline.Later(since, e.At)
		}
	}
	return since
}

// samplingDelay is how long a pod's state may take to reach the timeline: the request timeout plus the prober's
// poll interval.
const samplingDelay = 600 * time.Millisecond

// CaughtUp waits until the timeline contains the pod states and the reads and writes through the Service
// up to now, except for at most one operation. Unless several operations hang, it returns sooner than
// Traffic.Sync.
func CaughtUp(ctx context.Context, r *conformance.Case) error {
	now := time.Now()
	return caughtUp(ctx, r, probe.Span{Fault: now.Add(-probe.Lag), End: now})
}

// caughtUp waits until the timeline has all operations and pod states from a fault to the end of its trial.
func caughtUp(ctx context.Context, r *conformance.Case, span probe.Span) error {
	return awaitOperations(func(d time.Duration) error { return r.Traffic.Flow(ctx, d) }, func() bool {
		return r.Log.Operations(span.Fault, span.End) >= expectedOperations(r.Traffic.Rate(), span.End.Sub(span.Fault))
	})
}

// awaitOperations runs the load until all expected operations are recorded, or for the longest time one can take.
func awaitOperations(flow func(time.Duration) error, arrived func() bool) error {
	for limit := time.Now().Add(probe.Lag); ; {
		if err := flow(samplingDelay); err != nil || arrived() || !time.Now().Before(limit) {
			return err
		}
	}
}

// expectedOperations returns the number of operations in a period at the given rate per second. It subtracts one,
// because the schedule may include both ends of the period or neither, and clocks are resynchronized periodically.
func expectedOperations(rate float64, length time.Duration) int {
	return int(rate*length.Seconds()) - 1
}
