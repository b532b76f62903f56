package degraded

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/catchup"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

const (
	// healthyRounds of the routine examinations show that a leader serves well.
	healthyRounds = 3
	// When Vault has applied nothing for quietRounds, either its clients have stopped writing, or it is blocked by
	// something that the routine tests do not show. A commit tells which. It is tested at most once in commitEvery.
	quietRounds, commitEvery = 5, time.Minute
	// Clients cause minWrites with less than idleRounds between them. The sidecar's own requests are rarer.
	minWrites, idleRounds = 3, 120
	// After maxSeries thorough examinations without a move, the sidecar rests, because they add load to slow disks.
	maxSeries, rest = 40, 5 * time.Second
	// preparedFor is how long the checks of a move are valid.
	preparedFor = 10 * time.Second
	// logAgain is how long the same reason for postponing a move is not logged again.
	logAgain = time.Minute
)

// Watcher examines the local Vault, and reports to the sidecars of its peers.
type Watcher struct {
	Pod string
	// Vault must use a new connection for each request, so that a full queue of connections shows as a busy Vault.
	Vault    *vault.Client
	Peers    map[string]*vault.Client // by pod name
	Sidecars map[string]*vault.Client // of the peers
	Control  control.Dir
	Ring     *keys.Ring
	// MayMove returns an error while leadership must stay.
	MayMove func() error
	// CanUnseal returns an error unless Vault would be unsealed after a restart.
	CanUnseal     func(context.Context) error
	TakesSnapshot func() bool
	// Gate receives the result for a standby.
	Gate  *catchup.Gate
	Board *status.Board
	Log   *slog.Logger

	busy atomic.Bool
	// callers has the pods whose report is being prepared.
	callers sync.Map
	// replacing is held during the step-down of a leader without its sidecar.
	replacing sync.Mutex
	// logged has the time at which each reason for postponing a move was last logged. Only Run's goroutine uses it.
	logged map[string]time.Time
}

// Busy reports whether a re-exec would interrupt an investigation or a move.
func (w *Watcher) Busy() bool { return w.busy.Load() }

// Run watches Vault until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	for ctx.Err() == nil {
		w.watchStandby(ctx)
		w.watchLeader(ctx)
	}
}

func (w *Watcher) active() bool { return !w.Control.ActiveSince().IsZero() }

// watchLeader returns when Vault is no longer active.
func (w *Watcher) watchLeader(ctx context.Context) {
	defer w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded = "" })
	var applied uint64
	var testedAt time.Time
	// healthy counts the consecutive examinations without a suspicion, and quiet those with the same index. writes counts
	// those with a new index since the last investigation.
	var healthy, quiet, writes int
	for ; ctx.Err() == nil && w.active(); delay.Sleep(ctx, time.Second) {
		e := w.examine(ctx, routine)
		healthy, quiet = healthy+1, quiet+1
		if e.leader.Applied != applied {
			applied, quiet, writes = e.leader.Applied, 0, writes+1
		}
		if quiet > idleRounds {
			writes = 0
		}
		stopped := writes >= minWrites && quiet >= quietRounds && time.Since(testedAt) > commitEvery
		switch {
		case !e.conclusive:
			healthy = 0
			w.logUnconfirmed("", e)
		case e.suspicious() || stopped || w.Board.Leadership().Degraded != "":
			delay.Sleep(ctx, w.investigate(ctx, e.defect != "" || !e.suspicious()))
			healthy, writes, testedAt = 0, 0, time.Now()
		default:
			w.refreshVoters(ctx, e)
		}
		if healthy >= healthyRounds {
			w.Board.UpdateLeadership(func(l *status.Leadership) { l.ServedAt = time.Now() })
		}
	}
}

// investigate examines Vault until it appears healthy or leadership has moved. It returns how long to rest.
func (w *Watcher) investigate(ctx context.Context, testCommit bool) time.Duration {
	w.busy.Store(true)
	defer w.busy.Store(false)
	f := facts{Leadership: w.Board.Leadership(), activeSince: w.Control.ActiveSince()}
	var p preparation
	for range maxSeries {
		// The checks can take seconds. A move therefore rests on an examination that began after them.
		cause := f.diagnose(1)
		var checks sync.WaitGroup
		due := p.cause != cause || p.err != nil || time.Since(p.at) > preparedFor
		if due && cause != "" && cause != lateCommits && f.last(1)[0].unfit(1, 0) == "" {
			checks.Go(func() { p = w.prepare(ctx, cause, f.last(1)[0]) })
		}
		e := w.examine(ctx, depth{blocks: thorough.blocks, peers: true, commit: testCommit})
		checks.Wait()
		w.logUnconfirmed(cause, e)
		// On a busy node, Vault is sometimes late to report its role. One such examination restarts the confirmations but
		// not the series, because a new series would first pause, and then repeat the checks.
		if !e.conclusive && (cause == "" || !e.suspicious() || !w.active()) {
			return 0
		}
		if !e.suspicious() {
			w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded = "" })
			return 0
		}
		testCommit = e.defect != "" || e.late
		f.now, f.examinations = time.Now(), append(f.examinations, e)
		f.unprepared = p.obstacle(due || f.diagnose(confirmations) != cause)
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

func (w *Watcher) reportDegraded(d decision) {
	if d.cause == "" {
		return
	}
	why := fmt.Sprintf("%s; %s: %s", d.cause, d.action, d.obstacle)
	w.logOnce(w.Log.Warn, "the active Vault is degraded", why)
	w.Board.UpdateLeadership(func(l *status.Leadership) { l.Degraded = why })
}

// logUnconfirmed explains why an examination does not count toward a move. previous is the symptom of the one before.
func (w *Watcher) logUnconfirmed(previous symptom, e examination) {
	cause := cmp.Or(string(previous), string(e.defect), when(e.late, string(lateCommits)),
		when(e.lostByAll(1), string(unreachable)))
	found := facts{examinations: []examination{e}}.diagnose(1)
	reason := cmp.Or(
		e.doubt,
		when(found == "" && e.defect != "" && w.TakesSnapshot(), "no commit is tested during a snapshot"),
		when(found == "" && e.defect != "", "no commit was late"),
		when(previous != "" && found != previous, "the next examination did not confirm that"),
	)
	if cause != "" && reason != "" && w.active() {
		w.logOnce(w.Log.Info, "postponing a move of the leadership", cause+", but "+reason)
	}
}

// logOnce limits the log, because the obstacle can change with every examination.
func (w *Watcher) logOnce(log func(message string, args ...any), message, why string) {
	maps.DeleteFunc(w.logged, func(_ string, at time.Time) bool { return time.Since(at) >= logAgain })
	_, known := w.logged[why]
	if known {
		return
	}
	if w.logged == nil {
		w.logged = map[string]time.Time{}
	}
	w.logged[why] = time.Now()
	log(message, "why", why)
}
