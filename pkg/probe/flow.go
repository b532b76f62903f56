package probe

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Lag is the longest delay with which an operation reaches the timeline: its timeout plus the poll interval.
const Lag = 3 * time.Second

// Flow lets the load run for d, and then fetches the prober's latest results. It returns an error if they are
// incomplete.
func (p *Prober) Flow(ctx context.Context, d time.Duration) error {
	if timeline.Sleep(ctx, d) != nil {
		return fmt.Errorf("running the test load for %s: %w", d, ctx.Err())
	}
	p.collector.refresh(ctx)
	return p.Err()
}
