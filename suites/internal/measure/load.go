package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

const (
	// defaultRate is low enough for a cluster on two cores, and lowestRate high enough to see an outage.
	defaultRate, lowestRate = 25, 10
	// warmUp is for the first connections.
	warmUp = time.Second
	// longestLoad is the maximum duration of a load. Its pod exits an hour later.
	longestLoad = 12 * time.Hour
	// finalTimeout bounds reading back all writes after the clients have stopped.
	finalTimeout = time.Minute
	// lastRecoveryTimeout is how long Vault may take to become healthy after an interrupt.
	lastRecoveryTimeout = 20 * time.Second
	// stopTimeout bounds fetching the clients' last results.
	stopTimeout = 30 * time.Second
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
	vault    vault
	target   *target.Target
	traits   target.Traits
	observer inject.Observer
	service  string // of the active pod
	selector labels.Selector
	faults   *fault.Env
	log      *timeline.Log
	clients  clients
	started  time.Time
	confirm  func(context.Context) error
	// decider is nil only for Vault.WithoutChecks.
	decider *fault.Env

	id, artifacts, contextName string // of the run

	handle             *Vault // outlives the load
	guard              *inject.Guard
	watchBetweenFaults func()

	injecting  sync.Mutex  // held while there is a fault
	ended      bool        // guarded by injecting
	injections []Injection // guarded by injecting
	alerts     *alerts.Watch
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

// clients is the part of probe.Prober that a load uses.
type clients interface {
	inject.Load
	Lateness(from, to time.Time) time.Duration
	AppendHistory([]history.Op) []history.Op
	Final(context.Context) (history.Final, error)
}

// StartLoad starts clients in their own pod. They read and write through the active Service until Stop is
// called or the test ends. ctx limits only the startup.
func StartLoad(ctx context.Context, t T, v *Vault) (*Load, error) {
	l := &Load{vault: v.Target, target: v.Target, service: v.ActiveService, selector: v.Selector, log: timeline.New(nil)}
	l.confirm = v.Confirm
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
	r, err := begin(ctx, v)
	if err != nil {
		return err
	}
	l.later(r.end)
	l.faults, l.traits = r.faults, r.traits
	l.id, l.artifacts, l.contextName = r.id, filepath.Dir(r.dir), v.opts.ContextName
	if err := l.observe(ctx, v); err != nil {
		return err
	}
	access, err := provision.Load(ctx, v.Target, longestLoad)
	if err != nil {
		return err
	}
	l.laterInVault(access.Remove)
	for _, what := range access.LeftOut {
		slog.Warn("skipping part of the load", "reason", what)
	}
	mix := access.Mix(rate)
	opts := access.Options
	opts.RunID, opts.Image, opts.Log, opts.Seed = r.id, v.opts.Image, l.log, rand.Uint64()
	opts.Mix, opts.Rate = mix, mix.Total()
	prober, err := probe.Start(ctx, v.Config, opts)
	if err != nil {
		return fmt.Errorf("starting the load: %w", err)
	}
	l.later(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, stopTimeout)
		defer cancel()
		return prober.Stop(ctx)
	})
	l.clients = prober
	watch, err := access.Watch(ctx, prober, l.observer.Sampling(prober))
	if err != nil {
		return err
	}
	l.later(func(context.Context) error { watch.Stop(); return nil })
	if err := prober.Flow(ctx, warmUp); err != nil {
		return err
	}
	l.startGuard(ctx, v, r.claim)
	l.started = time.Now()
	return nil
}

// later registers f to be called when the load is cleaned up.
func (l *Load) later(f func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.undo = append(l.undo, f)
}

// laterInVault is later for a cleanup that requires a running Vault.
func (l *Load) laterInVault(f func(context.Context) error) {
	l.later(func(ctx context.Context) error {
		if l.abandoned.Load() {
			return nil
		}
		return f(ctx)
	})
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
	l.guard.Close()
	ended := time.Now()
	reading, cancel := context.WithTimeout(ctx, finalTimeout)
	defer cancel()
	l.observer.Sampling(nil)
	var recording errgroup.Group // its last search overlaps with the final reads and the cleanup
	recording.Go(func() error {
		defer l.log.Append(timeline.Event{Kind: timeline.End})
		return l.observer.Stop(reading)
	})
	final, finalErr := l.readFinal(reading)
	if finalErr != nil {
		finalErr = fmt.Errorf("cannot determine whether acknowledged writes were lost: %w", finalErr)
	}
	// Let all events reach the timeline. The final state would contradict a history without its last writes.
	ctx = context.WithoutCancel(ctx)
	flowErr := l.clients.Flow(ctx, probe.Lag)
	result := Result{From: l.started, To: ended, Injections: slices.Clone(l.injections)}
	result.measure(l.log.Since(l.started))
	ops := l.clients.AppendHistory(nil)
	if finalErr == nil {
		result.judge(ops, final)
	} else {
		final.Unread = finalErr.Error()
	}
	cleanupErr := errors.Join(l.takeDown(ctx), recording.Wait())
	result.Promises = l.promises(ctx, ops, final)
	l.handle.keepViolations(result)
	return result, errors.Join(finalErr, flowErr, result.enough(l.clients.Rate()), cleanupErr)
}

// readFinal reads back all writes, even after an interrupt. Vault may then still be recovering, and a former leader could
// return old data.
func (l *Load) readFinal(ctx context.Context) (history.Final, error) {
	if ctx.Err() == nil {
		return l.clients.Final(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalTimeout)
	defer cancel()
	recovery, cancel := context.WithTimeout(ctx, lastRecoveryTimeout)
	defer cancel()
	_, err := l.vault.WaitHealthy(recovery)
	if err != nil {
		return history.Final{}, err
	}
	return l.clients.Final(ctx)
}

// Faults returns the environment whose journal is undone when the load stops.
func (l *Load) Faults() *fault.Env { return l.faults }
