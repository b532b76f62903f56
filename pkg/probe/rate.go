package probe

import (
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// LowestRate returns the lowest rate that the timeline records for a span, because a run changes its load. It is
// infinite if there is no record.
func LowestRate(events []timeline.Event, span Span) float64 {
	lowest := math.Inf(1)
	for _, e := range events {
		if e.Kind != timeline.Rate || e.At.After(span.End) {
			continue
		}
		rate, err := strconv.ParseFloat(e.Value, 64)
		if err == nil && (e.At.Before(span.Start) || rate < lowest) {
			lowest = rate
		}
	}
	return lowest
}

// rateChanges keeps a prober's own rate events, so that a trial does not have to search the entire timeline.
type rateChanges struct {
	mu     sync.Mutex
	events []timeline.Event
}

// add records a change and returns its event.
func (c *rateChanges) add(at time.Time, rate float64) timeline.Event {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := timeline.Event{At: at, Kind: timeline.Rate, Value: strconv.FormatFloat(rate, 'f', -1, 64)}
	c.events = append(c.events, e)
	return e
}

// RateDuring returns the rate that the prober kept up throughout a span. It is lower than [Prober.Rate] if the load
// was raised during the span.
func (p *Prober) RateDuring(span Span) float64 {
	p.rateChanges.mu.Lock()
	defer p.rateChanges.mu.Unlock()
	return min(p.Rate(), LowestRate(p.rateChanges.events, span))
}
