package probe

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/internal/loadstats"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Span divides the evaluation of a fault into the time before, during and after it. Start < Fault < Recovered < End.
type Span struct {
	Start, Fault, Recovered, End time.Time
}

// ErrTraffic marks a span with too little traffic to evaluate a fault. The result is then inconclusive.
var ErrTraffic = loadstats.ErrTraffic

// CheckTraffic checks that the operations of a span, scheduled at rate per second, suffice to evaluate a fault: there
// are enough before, during and after it, and nearly all before it succeeded. The error wraps ErrTraffic.
func CheckTraffic(events []timeline.Event, span Span, rate float64) error {
	return loadstats.CheckTraffic(events, loadstats.Span(span), rate)
}

// LowestRate returns the lowest rate that the timeline records for a span. It is infinite if there is no record.
func LowestRate(events []timeline.Event, span Span) float64 {
	return loadstats.LowestRate(events, loadstats.Span(span))
}

// Contention returns the average slowdown on the prober's node in [from, to), relative to an idle machine. It is at
// least 1, and 1 if there are no samples.
func Contention(events []timeline.Event, from, to time.Time) float64 {
	return loadstats.Contention(events, from, to)
}

const (
	// MaxContention is the contention above which a machine is overloaded.
	MaxContention = loadstats.MaxContention
	// LeastSlowdown is the factor that an overloaded machine can explain at least.
	LeastSlowdown = loadstats.LeastSlowdown
)

// Slowdown returns the factor by which a machine with this contention may have lengthened a duration.
func Slowdown(contention float64) float64 { return loadstats.Slowdown(contention) }
