package inject

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// SamplingDelay is how long a pod's state may take to reach the timeline: the request timeout plus the prober's
// poll interval.
const SamplingDelay = 600 * time.Millisecond

// Load is the part of a running prober that a trial uses.
type Load interface {
	Flow(context.Context, time.Duration) error
	Rate() float64
	RateDuring(timeline.Span) float64
}

func (t *Trial) flowUntil(ctx context.Context, at time.Time) error {
	return t.Load.Flow(ctx, max(0, time.Until(at)))
}

// CaughtUp waits until the timeline has all operations and pod states of a period.
func CaughtUp(ctx context.Context, load Load, log *timeline.Log, from, to time.Time) error {
	return awaitOperations(func(d time.Duration) error { return load.Flow(ctx, d) }, func() bool {
		return log.Operations(from, to) >= ExpectedOperations(load.Rate(), to.Sub(from))
	})
}

// awaitOperations runs the load until all expected operations are recorded, or for the longest time one can take.
func awaitOperations(flow func(time.Duration) error, arrived func() bool) error {
	for limit := time.Now().Add(probe.Lag); ; {
		if err := flow(SamplingDelay); err != nil || arrived() || !time.Now().Before(limit) {
			return err
		}
	}
}

// ExpectedOperations returns the number of operations in a period at the given rate per second. It subtracts one,
// because the schedule may include both ends of the period or neither, and clocks are resynchronized periodically.
func ExpectedOperations(rate float64, length time.Duration) int {
	return int(rate*length.Seconds()) - 1
}
