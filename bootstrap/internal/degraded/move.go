package degraded

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

const (
	// moveTimeout bounds the checks before an action, so that the examination is still recent.
	moveTimeout = 3 * time.Second
	// stepDownWait is how long a step-down may take. A healthy Vault needs well under a second.
	stepDownWait = 1500 * time.Millisecond
	// followUpTimeout limits the wait for fit peers after a step-down. A successor does not respond while it loads.
	followUpTimeout = 10 * time.Second
)

// move carries out a decision, unless that could cost the quorum. e is the newest examination.
func (w *Watcher) move(ctx context.Context, d decision, e examination) error {
	bounded, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err := w.checkVoters(bounded, e)
	switch {
	case err != nil:
		return fmt.Errorf("verifying Raft's voters: %w", err)
	case d.action == stepDown:
		err = w.withToken(bounded, w.Ring.Handover(), func(_ context.Context, token []byte) error {
			return w.Vault.StepDown(bounded, token) // a request that timed out could still take effect
		})
	default:
		err = w.stopVault(bounded)
	}
	if err != nil {
		return err
	}
	why := fmt.Sprintf("%s; %s", d.cause, d.action)
	w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded, l.MovedAt, l.Why = "", time.Now(), why })
	w.Log.Warn("moving leadership away from this pod", "why", why)
	if d.action == stepDown {
		w.followUp(ctx, e.leader)
	}
	return nil
}

func (w *Watcher) stopVault(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err := w.CanUnseal(ctx)
	if err != nil {
		return fmt.Errorf("this pod might not unseal after a restart: %w", err)
	}
	if w.Control.StopBegun() {
		return errors.New("this pod is already being stopped")
	}
	return w.Control.Quit()
}

// followUp stops Vault if its step-down was not enough. before is its last response as the leader.
func (w *Watcher) followUp(ctx context.Context, before vault.Leader) {
	delay.Sleep(ctx, stepDownWait)
	ctx, cancel := context.WithTimeout(ctx, followUpTimeout)
	defer cancel()
	for ; ctx.Err() == nil; delay.Sleep(ctx, slow) {
		e := examination{leader: before, peers: w.fetchReports(ctx, true)}
		if e.hasSuccessor() && !e.lostByAll(burst) {
			return
		}
		if e.unfit(Peers) == "" {
			err := w.stopVault(ctx)
			w.Log.Warn("Vault must stop, because no peer has taken over or its port is blocked", "stopped", err == nil, "error", err)
			return
		}
	}
}
