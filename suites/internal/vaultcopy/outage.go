package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

const (
	// writeEvery is the interval between writes to a pod while an outage is measured.
	writeEvery = 20 * time.Millisecond
	// steady is how long writes continue before the step-down and after the recovery.
	steady = 2 * time.Second
	// electionTimeout is the time allowed for another pod to become active.
	electionTimeout = time.Minute
	// maxStepDowns is how often the active pod steps down before the failover counts as untested.
	maxStepDowns = 5
	// minWriteTimeout keeps a write that hangs at one pod from extending the measured outage.
	minWriteTimeout = time.Second
	// maxWriteTimeout limits how far that timeout grows on a slow machine.
	maxWriteTimeout = 16 * time.Second
)

// errNoFailover means that the active pod did not change, which is not a finding. Vault tries the Raft leadership
// transfer once; if that times out, as it does under load, the same pod becomes active again 10 seconds later.
var errNoFailover = errors.New("no other pod became active")

// stepDown makes another pod of the copy active, and returns how long no write succeeded on any pod.
func (c *raftCopy) stepDown(ctx context.Context, token string) (outage time.Duration, err error) {
	for range maxStepDowns {
		outage, err = c.stepDownOnce(ctx, token)
		if err != nil && !errors.Is(err, errNoFailover) {
			return 0, err
		}
		if unhealthy := c.awaitVoters(ctx, token); unhealthy != nil {
			return 0, unhealthy
		}
		if err == nil {
			return outage, nil
		}
	}
	return 0, fmt.Errorf("after %d step-downs, %w", maxStepDowns, err)
}

func (c *raftCopy) stepDownOnce(ctx context.Context, token string) (time.Duration, error) {
	writing, stop := context.WithCancel(ctx)
	var writes successes
	var all sync.WaitGroup
	for _, pod := range c.names {
		all.Go(func() { c.write(writing, pod, token, &writes) })
	}
	defer all.Wait()
	defer stop() // before Wait
	if err := pause(ctx, steady); err != nil {
		return 0, err
	}
	before, err := c.awaitWrites(ctx, &writes, leadership{}, "a write succeeds")
	if err != nil {
		return 0, err
	}
	at := time.Now()
	failure := c.withClient(before.pod, token, func(client *api.Client) error { return client.Sys().StepDownWithContext(ctx) })
	if rejected := (*api.ResponseError)(nil); errors.As(failure, &rejected) { // after any other error, Vault may still step down
		return 0, fmt.Errorf("%w: pod %s rejected the request: %s", errNoFailover, before.pod, errortext.Why(failure))
	}
	now, err := c.awaitWrites(ctx, &writes, before, "a write succeeds after the step-down")
	if err != nil {
		return 0, err
	}
	if now.pod == before.pod {
		return 0, fmt.Errorf("%w: pod %s is still active; repeat the run when the nodes are less busy", errNoFailover, before.pod)
	}
	if err := pause(ctx, steady); err != nil {
		return 0, err
	}
	return longest(writes.times(), at), nil
}

// awaitWrites waits until a write succeeds under a leadership other than old. It returns old if that is still
// serving writes after electionTimeout.
func (c *raftCopy) awaitWrites(ctx context.Context, writes *successes, old leadership, what string) (current leadership, err error) {
	var seen time.Time
	deadline := time.Now().Add(electionTimeout)
	err = c.until(ctx, 2*electionTimeout, c.names[0], "", what, func(ctx context.Context, _ *api.Client) error {
		now, err := c.active(ctx)
		if err != nil {
			return err
		}
		if now != current {
			current, seen = now, time.Now()
		}
		if now == old && seen.Before(deadline) {
			seen = deadline
		}
		if !writes.after(seen) {
			return fmt.Errorf("pod %s is active, but no write succeeded", now.pod)
		}
		return nil
	})
	return current, err
}

// write writes to a pod until ctx is canceled. It uses the token's cubbyhole, which is private but still requires
// a Raft commit for each write.
func (c *raftCopy) write(ctx context.Context, pod, token string, done *successes) {
	for ctx.Err() == nil {
		_ = c.withClient(pod, token, func(client *api.Client) error {
			for timeout := minWriteTimeout; ctx.Err() == nil; {
				client.SetClientTimeout(timeout)
				begin := time.Now()
				if _, err := client.Logical().WriteWithContext(ctx, "cubbyhole/vaultproof", map[string]any{"at": begin.UnixNano()}); err == nil {
					done.add(time.Now())
				}
				timeout = min(max(2*time.Since(begin), minWriteTimeout), maxWriteTimeout)
				if pause(ctx, writeEvery) != nil {
					break
				}
			}
			return nil
		})
	}
}

func pause(ctx context.Context, length time.Duration) error {
	if timeline.Sleep(ctx, length) != nil {
		return errors.New("the run timed out or was interrupted")
	}
	return nil
}

// successes are the times at which writes were acknowledged.
type successes struct {
	mu  sync.Mutex
	all []time.Time
}

func (s *successes) add(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, at)
}

func (s *successes) times() []time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

// after reports whether a write succeeded since then.
func (s *successes) after(then time.Time) bool {
	return slices.ContainsFunc(s.times(), func(at time.Time) bool { return at.After(then) })
}

// longest returns the longest gap between successes that ended after moment.
func longest(successes []time.Time, moment time.Time) time.Duration {
	slices.SortFunc(successes, time.Time.Compare)
	var gap time.Duration
	for i := 1; i < len(successes); i++ {
		if successes[i].After(moment) {
			gap = max(gap, successes[i].Sub(successes[i-1]))
		}
	}
	return gap
}
