package degraded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// Raft's voters are read in advance, because a stalled disk can also block that request. These are the intervals after
// a good and a bad result.
const votersEvery, votersRetry = time.Hour, time.Minute

// refreshVoters reads the voters if both peers serve, and the last result no longer holds.
func (w *Watcher) refreshVoters(ctx context.Context, e examination) {
	last := w.Board.Leadership()
	retry := !last.VotersOK && time.Since(last.VotersAt) > votersRetry
	if e.peersServedSince(e.began) && (retry || !e.votersUnchangedSince(last.VotersAt)) {
		_ = w.readVoters(ctx) // a move reports the error
	}
}

// checkVoters relies on the last result only if Vault does not respond.
func (w *Watcher) checkVoters(ctx context.Context, e examination) error {
	err := w.readVoters(ctx)
	last := w.Board.Leadership()
	if errors.Is(err, context.DeadlineExceeded) && last.VotersOK && e.votersUnchangedSince(last.VotersAt) {
		return nil
	} else if err != nil {
		return fmt.Errorf("verifying Raft's voters: %w", err)
	}
	return nil
}

func (w *Watcher) voters(ctx context.Context) (voters []string, err error) {
	err = w.withToken(ctx, w.Ring.Provisioner(), func(ctx context.Context, token []byte) (err error) {
		voters, err = w.Vault.Voters(ctx, token)
		return err
	})
	return voters, err
}

// readVoters also rejects an additional voter, with which two pods would not be a majority.
func (w *Watcher) readVoters(ctx context.Context) error {
	pods := append(slices.Collect(maps.Keys(w.Peers)), w.Pod)
	slices.Sort(pods)
	voters, err := w.voters(ctx)
	if err == nil && !slices.Equal(voters, pods) {
		err = fmt.Errorf("they are %v instead of %v", voters, pods)
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		w.Board.UpdateLeadership(func(l *status.Leadership) { l.VotersAt, l.VotersOK = time.Now(), err == nil })
	}
	return err
}

// votersUnchangedSince relies on the fact that a pod stops serving when it leaves Raft.
func (e examination) votersUnchangedSince(read time.Time) bool {
	return e.began.Sub(read) < votersEvery && e.peersServedSince(read)
}

func (e examination) peersServedSince(since time.Time) bool {
	interrupted := func(r report) bool { return r.ServingFor <= max(0, e.began.Sub(since)) }
	return len(e.peers) == Peers && !slices.ContainsFunc(e.peers, interrupted)
}
