package experiment

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// finalTimeout limits reading back all writes, and separately evaluating the history.
	finalTimeout = time.Minute
	// After an early stop, Vault gets lastRecoveryTimeout to become healthy, and the reads get lastReadTimeout.
	lastRecoveryTimeout, lastReadTimeout = 20 * time.Second, 30 * time.Second
)

// Clients is the part of [Load] that produces the history.
type Clients interface {
	Flow(context.Context, time.Duration) error
	Rate() float64
	Expires() time.Time
	AppendHistory([]history.Op) []history.Op
	Final(context.Context) (history.Final, error)
}

// Vault is the part of target.Target that [LastState] uses.
type Vault interface {
	WaitHealthy(context.Context) ([]target.PodState, error)
}

// ReadBack ends the clients' requests, and returns their history with the final state of their keys. If only that state
// is incomplete, it sets Unread and returns both along with the error.
func ReadBack(ctx context.Context, c Clients) ([]history.Op, history.Final, error) {
	final, readErr := c.Final(ctx)
	if readErr != nil && final.Unread == "" {
		return nil, history.Final{}, readErr
	}
	// The final state would contradict a history without its last writes. The reads may have used up the time.
	if err := c.Flow(context.WithoutCancel(ctx), probe.Lag); err != nil {
		return nil, history.Final{}, err
	}
	ops, final := withHistory(c, final)
	return ops, final, readErr
}

// LastState is [ReadBack] for the end of an experiment. With an error, it still returns the history so far, which can
// prove a loss, and a state in which Unread is set.
//
// If the experiment stopped early or ctx has ended, Vault may still be recovering, and a former leader could return old
// data. LastState then reads only from a healthy Vault.
func LastState(ctx context.Context, vault Vault, c Clients, stoppedEarly bool) ([]history.Op, history.Final, error) {
	timeout := finalTimeout
	if stoppedEarly || ctx.Err() != nil {
		ctx, timeout = context.WithoutCancel(ctx), lastReadTimeout
		recovery, cancel := context.WithTimeout(ctx, lastRecoveryTimeout)
		defer cancel()
		_, err := vault.WaitHealthy(recovery)
		if err != nil {
			return unread(ctx, c, fmt.Errorf("the run stopped before Vault was healthy: %w", err))
		}
	}
	reading, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ops, final, err := ReadBack(reading, c)
	if err != nil && final.Unread == "" {
		return unread(ctx, c, err)
	}
	return ops, final, err
}

// unread returns the result of LastState without a final state.
func unread(ctx context.Context, c Clients, why error) ([]history.Op, history.Final, error) {
	// While the clients run, the history can have a read without the write that it saw. Without time to read, Final
	// only ends their requests. The history already counts as incomplete, so the errors add nothing.
	noTime, cancel := context.WithCancel(ctx)
	cancel()
	_, _ = c.Final(noTime)
	_ = c.Flow(context.WithoutCancel(ctx), probe.Lag)
	ops, final := SoFar(c, why.Error())
	return ops, final, why
}

// SoFar returns the history, and a state that was not read for the given reason.
func SoFar(c Clients, reason string) ([]history.Op, history.Final) {
	return withHistory(c, history.Final{Unread: reason})
}

func withHistory(c Clients, final history.Final) ([]history.Op, history.Final) {
	ops := c.AppendHistory(nil)
	final.Operations, final.Rate, final.TokenExpires = len(ops), c.Rate(), c.Expires().UnixNano()
	return ops, final
}

// Evaluate finds the violations in a history. It adds the Vault's traits to final, so that a saved copy gives the same
// result.
func Evaluate(
	ctx context.Context, log *timeline.Log, traits target.Traits, ops []history.Op, final *history.Final,
) *promisecheck.Judgement {
	ctx, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	final.Storage = traits.Storage
	if traits.StandbyReads {
		final.OldReads = history.OfAll // it may be a performance secondary
	}
	run := promisecheck.Run{Ops: ops, Final: final}
	run.Tell(log.Events())
	return new(promisecheck.Judge(ctx, run))
}
