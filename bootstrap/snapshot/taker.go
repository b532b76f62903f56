// Package snapshot takes snapshots of Vault's Raft storage and keeps them in an object store. Vault encrypts them, so
// restoring one (package restore) requires the unseal keys in the key store.
// Not intended for use outside vaultproof.
package snapshot

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

const (
	// takeTimeout bounds one snapshot, including pruning. It only keeps a hung connection from blocking all later ones.
	takeTimeout = time.Hour
	// Bounds of the backoff after a failure.
	firstRetry, lastRetry = 10 * time.Second, 10 * time.Minute
	// jitter is the part of the interval that is added at random, so that many
	// clusters do not all store at once.
	jitter = 0.1
)

// Report is the result of the last attempt, for the status page.
type Report struct {
	Last  Taken     // the last success; zero if there was none in this process
	Error string    // of the attempt after it; empty if there was none
	Next  time.Time // when the next attempt is
	// Due is when the next snapshot is or was due. A failure changes only Next.
	Due time.Time
}

// Progress is the schedule and backoff state to pass to the next process. The zero value is a fresh start.
type Progress struct {
	Failures int       `json:"failures,omitempty"` // in a row
	Next     time.Time `json:"next,omitzero"`
	Due      time.Time `json:"due,omitzero"`
	Checked  Checked   `json:"checked,omitzero"`
	// Yielded counts consecutive cancellations, and Again is the earliest time for the next attempt.
	Yielded int       `json:"yielded,omitempty"`
	Again   time.Time `json:"again,omitzero"`
}

// Options of a Taker.
type Options struct {
	Source Source
	Tokens Tokens
	Store  objectstore.Store
	Every  time.Duration
	Keep   int          // how many of the newest snapshots stay, at least 1
	Report func(Report) // called after each attempt, and when the next one is known; may be nil
	Stored func(Stored) // called every few minutes; may be nil
	// Opens returns an error unless the stored keys open a snapshot with these entries. It may be nil.
	Opens func(context.Context, barrier.Entries) error
	// KeepDays is the number of past days whose first snapshot also stays.
	KeepDays int
	// DrillEvery is the number of snapshots between restore drills; 0 disables drills.
	DrillEvery int
	// Leaving reports whether Vault is about to be stopped, which cancels a running snapshot. It is called often, and
	// may be nil.
	Leaving func() bool
	Log     *slog.Logger
}

// Taker takes snapshots on a schedule while its pod is active. The schedule is derived from the store, so that a restart
// or leader change neither skips nor duplicates a snapshot.
type Taker struct {
	Options
	active, busy atomic.Bool
	wake         chan struct{}
	abort        atomic.Pointer[func()] // cancels the running snapshot

	// Accessed only by Run's goroutine.
	report      Report
	failures    int
	checked     Checked
	refreshedAt time.Time // last store status refresh; zero forces one
	again       time.Time // earliest attempt after a cancellation
	yielded     int       // consecutive cancellations
}

// New returns a Taker.
func New(o Options) *Taker {
	o.Keep = max(o.Keep, 1)
	return &Taker{Options: o, wake: make(chan struct{}, 1)}
}

// Resume restores the state of the previous process. Call it before Run.
func (t *Taker) Resume(p Progress) {
	t.failures, t.checked, t.yielded = p.Failures, p.Checked, p.Yielded
	if !p.Again.IsZero() {
		t.again = time.Now().Add(min(time.Until(p.Again), retryAfterCancel))
	}
	// The clock may have changed since these times were saved. Limit the delay to the maximum backoff, and drop an
	// impossibly late due time, which would hide missing snapshots.
	next := time.Now()
	if p.Failures > 0 {
		next = next.Add(min(time.Until(p.Next), lastRetry))
	}
	t.report = Report{Next: next}
	if time.Until(p.Due) <= t.Every+t.jitter() {
		t.report.Due = p.Due
	}
	// Only an active Vault has progress. Role corrects this if the role has changed.
	t.active.Store(!p.Next.IsZero())
}

// Progress returns the state for the next process. Call it after Run has returned.
func (t *Taker) Progress() Progress {
	return Progress{Failures: t.failures, Next: t.report.Next, Due: t.report.Due, Checked: t.checked, Yielded: t.yielded, Again: t.again}
}

// Role notifies the Taker of Vault's role. Losing the active role cancels a running snapshot. Role never blocks and is
// safe for concurrent use.
func (t *Taker) Role(active bool) {
	if t.active.Swap(active) == active {
		return
	}
	if abort := t.abort.Load(); abort != nil && !active {
		(*abort)()
	}
	select {
	case t.wake <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// Busy reports whether a snapshot is being taken right now.
func (t *Taker) Busy() bool { return t.busy.Load() }

// Run takes snapshots until ctx ends.
func (t *Taker) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if !t.active.Load() {
			t.report, t.failures, t.checked, t.refreshedAt = Report{}, 0, Checked{}, time.Time{}
			t.pause(ctx, nil)
			continue
		}
		t.refreshStatus(ctx)
		if wait := max(time.Until(t.report.Next), time.Until(t.again)); wait > 0 {
			t.pause(ctx, time.After(min(wait, statusInterval)))
			continue
		}
		due, err := t.due(ctx)
		if err != nil {
			t.failed(ctx, err)
			continue
		}
		if !due.Equal(t.report.Due) {
			t.report.Next, t.report.Due, t.report.Error = due, due, ""
			t.sendReport()
		}
		if time.Until(due) > 0 {
			t.failures, t.report.Next = 0, due
			continue
		}
		t.attempt(ctx)
	}
}

// attempt takes a snapshot and reports the result.
func (t *Taker) attempt(ctx context.Context) {
	begin := time.Now()
	t.busy.Store(true)
	done, err := t.Take(ctx)
	t.busy.Store(false)
	if done.Name != "" {
		t.report.Last = done
		t.Log.Info("snapshot taken", "url", t.Store.URL(done.Name), "bytes", done.Size, "raftIndex", done.Index)
	}
	switch {
	case ctx.Err() != nil: // the next process retries
		return
	case errors.Is(err, errCanceled):
		t.recordCancel()
		return
	case errors.Is(err, errNotActive): // Role is about to be called
		t.report.Next = time.Now().Add(firstRetry)
		return
	case err != nil && done.Name == "":
		t.failed(ctx, err)
		return
	case err != nil:
		t.report.Error = err.Error()
		t.Log.Warn("old snapshots were not deleted", "error", t.report.Error)
	default:
		t.report.Error = ""
	}
	next := begin.Add(t.pauseBetween())
	t.failures, t.yielded, t.report.Next, t.report.Due = 0, 0, next, next
	t.sendReport()
}

// failed reports a failure and sets when to try again.
func (t *Taker) failed(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	wait := min(firstRetry<<min(t.failures, 10), lastRetry, t.Every)
	t.failures++
	t.report.Error, t.report.Next = err.Error(), time.Now().Add(wait)
	if t.report.Due.IsZero() {
		t.report.Due = time.Now()
	}
	t.Log.Error("snapshot failed; will retry", "error", t.report.Error, "in", wait.String())
	t.sendReport()
}

func (t *Taker) sendReport() {
	if t.Report != nil {
		t.Report(t.report)
	}
}

// pause returns when the wait is over, the role changes or ctx ends.
func (t *Taker) pause(ctx context.Context, over <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-t.wake:
	case <-over:
	}
}
