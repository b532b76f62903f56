package degraded

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

const (
	// moveTimeout bounds each step that needs the key store.
	moveTimeout = 3 * time.Second
	// stepDownWait is how long a step-down may take. A healthy Vault needs well under a second.
	stepDownWait = 1500 * time.Millisecond
	// followUpTimeout limits the wait for fit peers after a step-down. A successor does not respond while it loads.
	followUpTimeout = 10 * time.Second
)

// preparation is the result of the checks that a move needs in addition to the examinations.
type preparation struct {
	cause symptom
	at    time.Time
	err   error
}

// prepare checks that the move for a cause would not cost the quorum. e is the newest examination.
func (w *Watcher) prepare(ctx context.Context, cause symptom, e examination) preparation {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err := w.MayMove()
	if err == nil {
		err = w.checkVoters(ctx, e)
	}
	if err == nil && cause != unreachable {
		err = w.checkUnseal(ctx)
	}
	return preparation{cause, time.Now(), err}
}

func (p preparation) obstacle(outdated bool) string {
	if p.err != nil {
		return p.err.Error()
	}
	return when(outdated, "the sidecar is checking whether a move is safe")
}

func (w *Watcher) checkUnseal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err := w.CanUnseal(ctx)
	if err != nil {
		return fmt.Errorf("this pod might not unseal after a restart: %w", err)
	}
	return nil
}

// move carries out a decision. e is the newest examination.
func (w *Watcher) move(ctx context.Context, d decision, e examination) error {
	err := w.MayMove()
	switch {
	case err != nil:
	case d.action == stepDown:
		err = w.stepDown(ctx)
	default:
		err = w.stopVault()
	}
	if err != nil {
		return err
	}
	why := fmt.Sprintf("%s; %s", d.cause, d.action)
	w.Board.UpdateLeadership(func(l *status.Leadership) {
		l.Degraded, l.Moves, l.MovedAt, l.Why = "", streak(e.peers)+1, time.Now(), why
	})
	w.Log.Warn("moving leadership away from this pod", "why", why)
	if d.action == stepDown {
		w.followUp(ctx, e.leader)
	}
	if d.action == stepDown && e.unfit(Peers, 0) == "" {
		w.Gate.SetDefect(string(d.cause))
	}
	return nil
}

// streak returns the number of moves that closely preceded this one. The last of them was a peer's.
func streak(peers []report) (moves int) {
	for _, peer := range peers {
		if peer.MovedAgo < streakPause {
			moves = max(moves, peer.Moves)
		}
	}
	return moves
}

// stepDown does not wait long for the token, so that the examination is still recent.
func (w *Watcher) stepDown(ctx context.Context) error {
	reading, cancel := context.WithTimeout(ctx, slow)
	defer cancel()
	return w.withToken(reading, w.Ring.Handover(), func(_ context.Context, token []byte) error {
		request, cancel := context.WithTimeout(ctx, moveTimeout) // one that timed out could still take effect
		defer cancel()
		return w.Vault.StepDown(request, token)
	})
}

func (w *Watcher) stopVault() error {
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
	err := w.checkUnseal(ctx)
	for ; ctx.Err() == nil; delay.Sleep(ctx, slow) {
		e := examination{leader: before, peers: w.fetchReports(ctx, true)}
		if e.hasSuccessor() && !e.lostByAll(burst) {
			return
		}
		if e.unfit(Peers, before.Applied) == "" {
			if err == nil {
				err = w.stopVault()
			}
			w.Log.Warn("Vault must stop, because no peer has taken over or its port is blocked", "stopped", err == nil, "error", err)
			return
		}
	}
}
