package probe

import (
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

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
func (p *Prober) RateDuring(span timeline.Span) float64 {
	p.rateChanges.mu.Lock()
	defer p.rateChanges.mu.Unlock()
	return min(p.Rate(), timeline.LowestRate(p.rateChanges.events, span))
}
