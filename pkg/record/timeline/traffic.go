package timeline

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

// Span divides the evaluation of a fault into the time before, during and after it. Start < Fault < Recovered < End.
type Span struct {
	Start, Fault, Recovered, End time.Time
}

const (
	// trafficFloor is the fraction of the scheduled operations that must be present.
	trafficFloor = 0.9
	// healthFloor is the fraction of the operations before the fault that must have succeeded. Earlier failures
	// cannot be attributed to the fault.
	healthFloor = 0.99
	// minOperations is the minimum number of operations in each part of a span, at any rate. Fewer prove nothing.
	minOperations = 10
)

// ErrTraffic marks a span with too little traffic to evaluate a fault. The result is then inconclusive.
var ErrTraffic = errors.New("too little traffic")

// CheckTraffic checks that the operations of a span, scheduled at rate per second, suffice to evaluate a fault: there
// are enough before, during and after it, and nearly all before it succeeded. The error wraps ErrTraffic and names
// the part that falls short.
func CheckTraffic(events []Event, span Span, rate float64) error {
	if rate <= 0 {
		return fmt.Errorf("%w: invalid rate of %g operations per second", ErrTraffic, rate)
	}
	var problems []error
	for _, part := range []struct {
		name     string
		from, to time.Time
	}{
		{"before the fault", span.Start, span.Fault},
		{"during the fault", span.Fault, span.Recovered},
		{"after the fault", span.Recovered, span.End},
	} {
		if !part.from.Before(part.to) {
			problems = append(problems, fmt.Errorf("%w: the interval %s is empty", ErrTraffic, part.name))
			continue
		}
		length := part.to.Sub(part.from)
		due := dueIn(events, part.from, part.to)
		want := max(minOperations, int(rate*length.Seconds()*trafficFloor))
		if len(due) < want {
			problems = append(problems, fmt.Errorf("%w: %d operations in the %s %s, want at least %d",
				ErrTraffic, len(due), length.Round(time.Millisecond), part.name, want))
			continue
		}
		if ratio := healthBy(due, part.to); part.from.Equal(span.Start) && ratio < healthFloor {
			problems = append(problems, fmt.Errorf("%w: only %.1f %% of the operations before the fault succeeded, want at least %.0f %%",
				ErrTraffic, 100*ratio, 100*healthFloor))
		}
	}
	return errors.Join(problems...)
}

// healthBy returns the success ratio of the operations that had ended no later than by.
// Operations still in flight when a fault hit are excluded, because the fault may have made them fail.
func healthBy(ops []Event, by time.Time) float64 {
	ended, good := 0, 0
	for _, op := range ops {
		if op.End().After(by) {
			continue
		}
		ended++
		if op.OK {
			good++
		}
	}
	if ended == 0 {
		return 0
	}
	return float64(good) / float64(ended)
}

// dueIn returns the operations due in [from, to).
func dueIn(events []Event, from, to time.Time) []Event {
	var ops []Event
	for _, e := range events {
		if e.Kind == Operation && !e.At.Before(from) && e.At.Before(to) {
			ops = append(ops, e)
		}
	}
	return ops
}

// LowestRate returns the lowest rate that the timeline records for a span, because a run changes its load. It is
// infinite if there is no record.
func LowestRate(events []Event, span Span) float64 {
	lowest := math.Inf(1)
	for _, e := range events {
		if e.Kind != Rate || e.At.After(span.End) {
			continue
		}
		rate, err := strconv.ParseFloat(e.Value, 64)
		if err == nil && (e.At.Before(span.Start) || rate < lowest) {
			lowest = rate
		}
	}
	return lowest
}
