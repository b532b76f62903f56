package inject

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// renewalMargin is how long before its expiry a fault is renewed.
const renewalMargin = time.Minute

// keepRenewed renews a fault with a HeldFor until stop is called. If that fails, the context ends and stop returns the
// error, because the fault would expire unnoticed.
func (s *Sequence) keepRenewed(parent context.Context) (_ context.Context, stop func() error) {
	every := fault.DurationOf(s.Fault) - renewalMargin
	if s.HeldFor == 0 || every <= 0 {
		return parent, func() error { return nil }
	}
	ctx, cancel := context.WithCancel(parent)
	failed := make(chan error, 1)
	go func() {
		defer close(failed)
		for last := s.At; timeline.Sleep(ctx, time.Until(last.Add(every))) == nil; {
			last = time.Now()
			err := s.renew(ctx)
			if err != nil && ctx.Err() == nil {
				failed <- fmt.Errorf("cannot renew %s of %s: %w", s.Fault.Kind(), s.Fault.Target(), err)
				cancel()
			}
		}
	}()
	return ctx, func() error {
		cancel()
		return <-failed
	}
}

func (s *Sequence) renew(ctx context.Context) error {
	s.busy.Lock()
	defer s.busy.Unlock()
	if s.Guard.Err() != nil { // the stop may already have undone the fault
		return nil
	}
	return fault.Renew(ctx, s.injected)
}
