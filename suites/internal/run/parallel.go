package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// maxParallel limits how many checks of one concurrency class run in parallel. Checks mostly wait for responses, but more than
// this would overload two cores.
const maxParallel = 8

// parallelRunner runs the checks that may overlap. Each of them is still an ordinary Ginkgo spec, which only waits
// for the result.
type parallelRunner struct {
	// run evaluates one check and records its result before it returns.
	run func(context.Context, registered)
	// byConcurrency holds the checks of this run, longest first, so that the run does not end up waiting for a long check
	// that started last.
	byConcurrency map[conformance.Concurrency][]registered

	ctx context.Context // shared by all parallel checks
	end context.CancelCauseFunc

	mu    sync.Mutex
	ended map[string]chan struct{} // by check ID; closed when the check has finished, nil until it is queued
}

// newParallelRunner returns a runner for the checks. Canceling ctx stops them.
func newParallelRunner(ctx context.Context, checks []registered, run func(context.Context, registered)) *parallelRunner {
	c := &parallelRunner{run: run, byConcurrency: map[conformance.Concurrency][]registered{}, ended: map[string]chan struct{}{}}
	c.ctx, c.end = context.WithCancelCause(ctx)
	longestFirst := func(a, b registered) int { return cmp.Compare(b.Check.Duration, a.Check.Duration) }
	for _, one := range slices.SortedStableFunc(slices.Values(checks), longestFirst) {
		if one.Check.Concurrency != conformance.Disturbs {
			c.byConcurrency[one.Check.Concurrency] = append(c.byConcurrency[one.Check.Concurrency], one)
		}
	}
	return c
}

// start starts all checks of a concurrency class, unless they were already started.
func (c *parallelRunner) start(m conformance.Concurrency) {
	c.mu.Lock()
	defer c.mu.Unlock()
	queue := make(chan func(), len(c.byConcurrency[m]))
	defer close(queue)
	for _, one := range c.byConcurrency[m] {
		if c.ended[one.Check.ID] != nil {
			return
		}
		ended := make(chan struct{})
		c.ended[one.Check.ID] = ended
		queue <- func() {
			defer close(ended)
			if c.ctx.Err() == nil { // a check that is canceled before it starts has no result
				c.run(c.ctx, one)
			}
		}
	}
	for range maxParallel {
		go func() {
			for run := range queue {
				run()
			}
		}()
	}
}

// waitForConflicts waits for the checks that must not overlap with next.
func (c *parallelRunner) waitForConflicts(ctx context.Context, next registered) {
	for m := range c.byConcurrency {
		if m != next.Check.Concurrency {
			c.wait(ctx, c.byConcurrency[m])
		}
	}
}

// await starts all checks with the same concurrency class as one, and waits for one to finish. It returns false if one is not a
// parallel check.
func (c *parallelRunner) await(ctx context.Context, one registered) bool {
	m := one.Check.Concurrency
	if !slices.ContainsFunc(c.byConcurrency[m], func(r registered) bool { return r.Check.ID == one.Check.ID }) {
		return false
	}
	c.start(m)
	c.wait(ctx, []registered{one})
	return true
}

// wait waits for those of the checks that have been started. If ctx ends, it cancels all parallel checks.
func (c *parallelRunner) wait(ctx context.Context, checks []registered) {
	for _, one := range checks {
		c.mu.Lock()
		ended := c.ended[one.Check.ID]
		c.mu.Unlock()
		if ended == nil {
			continue
		}
		select {
		case <-ended:
		case <-ctx.Done():
			c.end(context.Cause(ctx))
			<-ended
		}
	}
}

// close cancels the running checks and waits for them until ctx ends. c is nil if the run failed during setup.
func (c *parallelRunner) close(ctx context.Context) error {
	if c == nil {
		return nil
	}
	c.end(errors.New("the run has ended"))
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, ended := range c.ended {
		select {
		case <-ended:
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s to clean up: %w", id, context.Cause(ctx))
		}
	}
	return nil
}
