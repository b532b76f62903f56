package tenancy

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// flow starts logins at a fixed rate, without waiting for earlier ones to finish.
type flow struct {
	stop  context.CancelFunc
	ended sync.WaitGroup

	mu       sync.Mutex
	outcomes []outcome
}

// startFlow starts one login per interval. Canceling ctx does not interrupt a running login, which ends only with its
// own timeout.
func startFlow(ctx context.Context, every time.Duration, login func(context.Context) outcome) *flow {
	return startLimitedFlow(ctx, every, math.MaxInt, login)
}

// startLimitedFlow is like startFlow, but skips a login while most logins are in flight.
func startLimitedFlow(ctx context.Context, every time.Duration, most int, login func(context.Context) outcome) *flow {
	each := context.WithoutCancel(ctx)
	ctx, cancel := context.WithCancel(ctx)
	f := &flow{stop: cancel}
	f.ended.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for begun := 0; ; {
			if begun-len(f.completed()) < most {
				begun++
				f.ended.Go(func() { f.take(login(each)) })
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return f
}

// completed returns the outcomes of the logins that have ended.
func (f *flow) completed() []outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clip(f.outcomes)
}

func (f *flow) take(o outcome) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outcomes = append(f.outcomes, o)
}

// end stops the flow, waits for running logins and returns all outcomes. It is idempotent.
func (f *flow) end() []outcome {
	f.stop()
	f.ended.Wait()
	return f.completed()
}
