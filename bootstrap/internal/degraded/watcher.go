package degraded

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

const (
	// Of the routine examinations, healthyRounds show that a leader serves well, and steadyRounds that its clients write.
	healthyRounds, steadyRounds = 3, 10
	// After maxSeries thorough examinations without a move, the sidecar rests, because they add load to slow disks.
	maxSeries, rest = 40, 5 * time.Second
)

// Watcher examines the local Vault while it is active, and reports to the active pod's sidecar otherwise.
type Watcher struct {
	Pod string
	// Vault must use a new connection for each request, so that a full queue of connections shows as a busy Vault.
	Vault    *vault.Client
	Peers    map[string]*vault.Client // by pod name
	Sidecars []*vault.Client          // of the peers
	Control  control.Dir
	Ring     *keys.Ring
	// CanUnseal returns an error unless Vault would be unsealed after a restart.
	CanUnseal func(context.Context) error
	// Threshold is the number of unseal keys that Vault last required. On a stalled disk, it cannot report that.
	Threshold     atomic.Int64
	TakesSnapshot func() bool
	Board         *status.Board
	Log           *slog.Logger

	busy    atomic.Bool
	testing sync.Mutex
}

// Busy reports whether a re-exec would interrupt an investigation or a move.
func (w *Watcher) Busy() bool { return w.busy.Load() }

// Run watches Vault until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	var applied uint64
	// healthy counts the consecutive examinations without a suspicion, and steady those at which applied had grown.
	var healthy, steady int
	for ; ctx.Err() == nil; delay.Sleep(ctx, time.Second) {
		if w.Control.ActiveSince().IsZero() {
			healthy, steady = 0, 0
			w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded = "" })
			continue
		}
		e := w.examine(ctx, false, false)
		healthy, steady = healthy+1, steady+1
		stopped := false
		if e.leader.Applied == applied {
			// Either the clients have stopped writing, or Vault is blocked by something that the disk test does not show.
			stopped, steady = steady > steadyRounds, 0
		}
		applied = e.leader.Applied
		switch {
		case !e.conclusive:
			healthy = 0
		case e.suspicious() || stopped:
			healthy = 0
			delay.Sleep(ctx, w.investigate(ctx, stopped))
		default:
			w.refreshVoters(ctx, e)
		}
		if healthy >= healthyRounds {
			w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded, l.ServedAt = "", time.Now() })
		}
	}
}

// investigate examines Vault until it appears healthy or leadership has moved. It returns how long to rest.
func (w *Watcher) investigate(ctx context.Context, testCommit bool) time.Duration {
	w.busy.Store(true)
	defer w.busy.Store(false)
	f := facts{Leadership: w.Board.Leadership(), activeSince: w.Control.ActiveSince()}
	for range maxSeries {
		e := w.examine(ctx, true, testCommit)
		if !e.conclusive || !e.suspicious() {
			return 0
		}
		testCommit = e.slowDisk || e.late
		f.now, f.examinations = time.Now(), append(f.examinations, e)
		d := decide(f)
		if d.action == stay {
			w.reportDegraded(d)
			continue
		}
		err := w.move(ctx, d, e)
		if err == nil {
			return 0
		}
		w.reportDegraded(decision{stay, d.cause, err.Error()})
	}
	return rest
}

// reportDegraded logs only the first obstacle, because it can change with every examination.
func (w *Watcher) reportDegraded(d decision) {
	if d.cause == "" {
		return
	}
	why := fmt.Sprintf("%s; %s: %s", d.cause, d.action, d.obstacle)
	if w.Board.Leadership().Degraded == "" {
		w.Log.Warn("the active Vault is degraded", "why", why)
	}
	w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded = why })
}
