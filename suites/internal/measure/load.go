package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

const (
	// defaultRate is low enough for a cluster on two cores, and lowestRate high enough to see an outage.
	defaultRate, lowestRate = 25, 10
	// warmUp is for the first connections.
	warmUp = time.Second
	// longestLoad is the maximum duration of a load. Its pod exits an hour later.
	longestLoad = 12 * time.Hour
	// observerTimeout bounds the observer's last search.
	observerTimeout = time.Minute
	// undoTimeout bounds each cleanup step.
	undoTimeout = 4 * time.Minute
)

// T is the subset of testing.TB that this package uses. *testing.T, *testing.B and the result of GinkgoT
// implement it.
type T interface {
	Cleanup(func())
	Errorf(format string, args ...any)
}

// Load is a set of clients that continuously write to Vault and read the data back.
type Load struct {
	run      experiment.Experiment
	vault    vault
	target   *target.Target
	traits   target.Traits
	observer inject.Observer
	service  string // of the active pod
	selector labels.Selector
	log      *timeline.Log
	clients  clients
	started  time.Time
	confirm  func(context.Context) error
	// decider is nil only for Vault.WithoutChecks.
	decider *fault.Env

	id                 string // of the run
	handle             *Vault // outlives the load
	watchBetweenFaults func()

	injecting  sync.Mutex     // held while there is a fault
	ended      bool           // guarded by injecting
	injections []Injection    // guarded by injecting
	attempts   []report.Fault // also those whose injection failed; guarded by injecting
	record     record         // of stop
	stop       sync.Once
	result     Result // of stop
	stopErr    error
	abandoned  atomic.Bool

	mu   sync.Mutex
	undo []func(context.Context) error // the latest is undone first
}

// vault is the part of target.Target that a load uses.
type vault interface {
	inject.Vault
	State(context.Context) ([]target.PodState, error)
	WaitHealthy(context.Context) ([]target.PodState, error)
}

// clients is the part of experiment.Load that a load uses.
type clients interface {
	inject.Load
	experiment.Clients
	Lateness(from, to time.Time) time.Duration
	Stop(context.Context) error
	Remove(context.Context) error
}

// StartLoad starts clients in their own pod. They read and write through the active Service until Stop is
// called or the test ends. ctx limits only the startup.
func StartLoad(ctx context.Context, t T, v *Vault) (*Load, error) {
	l := &Load{vault: v.Target, target: v.Target, service: v.ActiveService, selector: v.Selector, log: timeline.New(nil)}
	l.handle, l.confirm, l.observer = v, v.Confirm, unchecked{l.log}
	t.Cleanup(func() {
		if err := l.takeDown(ctx); err != nil {
			t.Errorf("cleaning up the load on Vault: %v", err)
		}
	})
	if err := l.start(ctx, v); err != nil {
		return nil, errors.Join(err, l.takeDown(ctx))
	}
	return l, nil
}

func (l *Load) start(ctx context.Context, v *Vault) error {
	rate := cmp.Or(v.opts.Rate, defaultRate)
	if rate < lowestRate {
		return fmt.Errorf("Options.Rate is %g: fewer than %d reads and writes per second can miss outages", rate, lowestRate)
	}
	if err := l.claim(ctx, v); err != nil {
		return err
	}
	if err := l.observe(ctx, v); err != nil {
		return err
	}
	load, err := experiment.StartLoad(ctx, v.Target, experiment.LoadOptions{
		Lifetime: longestLoad, Rate: rate, Sampling: l.observer.Sampling,
		Configure: func(o *probe.Options) { o.RunID, o.Image, o.Seed, o.Log = l.id, v.opts.Image, rand.Uint64(), l.log },
	})
	if err != nil {
		return err
	}
	l.clients = load
	if err := load.Flow(ctx, warmUp); err != nil {
		return err
	}
	l.startGuard(ctx, v)
	l.started = time.Now()
	return nil
}

// newRunID returns the ID of a load, which shows that it is not a run of the checks.
func newRunID(now time.Time) string { return "test-" + experiment.NewID(now) }

// claim locks the Vault until the load is cleaned up.
func (l *Load) claim(ctx context.Context, v *Vault) error {
	l.id = newRunID(time.Now())
	artifacts, err := filepath.Abs(v.artifacts())
	if err == nil {
		err = l.run.Open(artifacts, l.id)
	}
	if err != nil {
		return fmt.Errorf("cannot create the directory for the fault journal (%w): set Options.Artifacts", err)
	}
	l.later(l.end)
	_, err = l.run.Claim(ctx, v.Target, experiment.ClaimOptions{Power: v.opts.Power, KeyStore: v.opts.KeyStore}) // it logs what it keeps
	if err != nil {
		return err
	}
	l.traits, err = v.Traits(ctx)
	if err != nil {
		return fmt.Errorf("detecting Vault's storage: %w", err)
	}
	l.run.Protect(v.Target, l.traits, v.opts.RestartOnlyPod || v.opts.Disposable)
	return nil
}

// end undoes everything, and deletes the journal if nothing is left.
func (l *Load) end(ctx context.Context) error {
	var errs []error
	fail := func(err error) { errs = append(errs, err) }
	l.run.End(ctx, fail, func() {
		l.run.Alerts.Close()
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout) // the undo may have used up ctx
		defer cancel()
		errs = append(errs, l.stopClients(stopping), l.observer.Stop(stopping))
	})
	return errors.Join(append(errs, l.run.RemoveJournal())...)
}

func (l *Load) stopClients(ctx context.Context) error {
	if l.clients == nil {
		return nil
	}
	err := l.clients.Stop(ctx)
	if l.abandoned.Load() {
		return err
	}
	return errors.Join(err, l.clients.Remove(ctx))
}

// later registers f to be called when the load is cleaned up.
func (l *Load) later(f func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.undo = append(l.undo, f)
}

// Abandon makes the cleanup leave the load's token and mounts in Vault. Call it if Vault is down and will be deleted:
// otherwise the cleanup retries for three minutes and fails.
func (l *Load) Abandon() { l.abandoned.Store(true) }

// takeDown runs all registered cleanups, even if ctx has ended. It is idempotent.
func (l *Load) takeDown(ctx context.Context) error {
	l.mu.Lock()
	undo := l.undo
	l.undo = nil
	l.mu.Unlock()
	var errs []error
	for _, f := range slices.Backward(undo) {
		each, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		errs = append(errs, f(each))
		cancel()
	}
	return errors.Join(errs...)
}

// Served reports whether the latest requests since a time have all succeeded. Use it to hold a fault until then.
func (l *Load) Served(since time.Time) bool {
	return probe.Served(l.log.Since(since), since, time.Now().Add(-inject.SamplingDelay), l.clients.Rate())
}

// Outages returns the clients' outages since a time.
func (l *Load) Outages(since time.Time) []probe.Window {
	return probe.Outages(l.log.Since(since), since, time.Now())
}

// Contention returns the average slowdown of the prober's machine in a period. See [timeline.MeanContention].
func (l *Load) Contention(from, to time.Time) float64 {
	return timeline.MeanContention(l.log.Since(from), from, to)
}

// Settle waits until clients are served, for at most 30 seconds. Call it before Stop if Vault has only just
// become healthy. An outage that continues is not an error: Stop reports it as open.
func (l *Load) Settle(ctx context.Context) error {
	flow := func(d time.Duration) error { return l.clients.Flow(ctx, d) }
	return probe.Settle(func() (open bool, err error) {
		now := time.Now()
		err = flow(probe.Lag) // let all events reach the timeline
		outages := probe.Outages(l.log.Since(l.started), l.started, now)
		return len(outages) > 0 && outages[len(outages)-1].Open, err
	}, flow)
}

// Stop stops the load, cleans it up and returns what clients observed since it started. Vault must be
// healthy, so that the writes can be verified. Further calls return the same result.
func (l *Load) Stop(ctx context.Context) (Result, error) {
	l.stop.Do(func() { l.result, l.stopErr = l.finish(ctx) })
	return l.result, l.stopErr
}

// finish stops the clients, cleans up and evaluates their results.
func (l *Load) finish(ctx context.Context) (Result, error) {
	l.injecting.Lock()
	defer l.injecting.Unlock()
	l.ended = true
	l.run.Guard.Close()
	ended := time.Now()
	searching, cancel := context.WithTimeout(ctx, observerTimeout)
	defer cancel()
	l.observer.Sampling(nil)
	var recording errgroup.Group // its last search overlaps with the final reads and the cleanup
	recording.Go(func() error {
		defer l.log.Append(timeline.Event{Kind: timeline.End})
		return l.observer.Stop(searching)
	})
	ops, final, finalErr := experiment.LastState(ctx, l.vault, l.clients, l.run.Guard.Err() != nil)
	result := Result{From: l.started, To: ended, Injections: slices.Clone(l.injections)}
	result.measure(l.log.Since(l.started))
	if finalErr == nil {
		result.judge(ops, final)
	} else {
		result.Lost = history.Lost(ops, final) // the history or a part of the state can still prove a loss
		finalErr = fmt.Errorf("cannot determine whether acknowledged writes were lost: %w", finalErr)
	}
	ctx = context.WithoutCancel(ctx)
	cleanupErr := errors.Join(l.takeDown(ctx), recording.Wait())
	evaluation := experiment.Evaluate(ctx, l.log, l.traits, ops, &final)
	l.record = record{ops: ops, final: final, evaluation: evaluation}
	result.Promises = promisecheck.Promises(l.log.Events(), evaluation)
	l.handle.keepViolations(result)
	return result, errors.Join(finalErr, result.enough(l.clients.Rate()), cleanupErr)
}

// record is the client history of a stopped load, with its evaluation.
type record struct {
	ops        []history.Op
	final      history.Final
	evaluation *promisecheck.Judgement
}

// Faults returns the environment whose journal is undone when the load stops.
func (l *Load) Faults() *fault.Env { return l.run.Faults }
