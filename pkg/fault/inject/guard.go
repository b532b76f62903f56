package inject

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// guardInterval is how often the stop conditions are evaluated, and guardTimeout limits the requests for that.
	guardInterval, guardTimeout = time.Second, 10 * time.Second
	// promiseInterval is longer, because the promises are evaluated over the entire record.
	promiseInterval = 3 * time.Second
)

// GuardOptions configure a Guard.
type GuardOptions struct {
	Vault *target.Target
	// Env reports the restarts that bypass the engine, such as those of a cleanup.
	Env   *fault.Env
	Claim *fault.Claim
	Log   *timeline.Log
	// Promises is nil for a Vault that was created for testing, which may continue after a violation.
	Promises *Promises
	// StopIf, if set, halts the run by returning an error. It must not block.
	StopIf func() error
	// OnStop, if set, is called once, before any fault is undone.
	OnStop func(*Stop)
}

// Guard evaluates the stop conditions of a run. When one is met, every Sequence undoes its fault, and none starts.
// A nil Guard never stops.
type Guard struct {
	opts GuardOptions
	// stopped ends with a *Stop as its cause.
	stopped context.Context
	stop    context.CancelCauseFunc
	close   func()

	effects  effects
	tolerant atomic.Bool
	links    linkWatch

	evaluating sync.Mutex
	pods       podWatch  // guarded by evaluating
	promisesAt time.Time // of their last evaluation; guarded by evaluating
}

// StartGuard evaluates the stop conditions until Close is called.
func StartGuard(ctx context.Context, opts GuardOptions) *Guard {
	g := &Guard{opts: opts}
	g.pods = podWatch{vault: opts.Vault, log: opts.Log, effects: &g.effects, seals: map[string]timeline.Event{}}
	g.links = linkWatch{pods: &g.pods, turn: make(chan struct{}, 1), worked: map[link]bool{}}
	g.stopped, g.stop = context.WithCancelCause(context.Background())
	opts.Env.OnRestart = g.effects.announce
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var polling sync.WaitGroup
	polling.Go(func() {
		for timeline.Sleep(ctx, guardInterval) == nil && g.Stopped() == nil {
			_ = g.evaluate(ctx, false) // without the API server, no fault can be undone, and Check refuses the next
		}
	})
	polling.Go(func() { // separately, because a lost link takes seconds to confirm, and must not delay a halt
		for timeline.Sleep(ctx, linkInterval) == nil && g.Stopped() == nil {
			if g.effects.underway() {
				g.links.verify(ctx, false)
			}
		}
	})
	g.close = func() {
		cancel()
		polling.Wait()
	}
	return g
}

// Close ends the evaluation. It can be called repeatedly.
func (g *Guard) Close() {
	if g != nil {
		g.close()
	}
}

// Stopped returns the stop condition that was met, or nil.
func (g *Guard) Stopped() *Stop {
	if g == nil {
		return nil
	}
	stop, _ := errors.AsType[*Stop](context.Cause(g.stopped))
	return stop
}

// Err returns Stopped as an error.
func (g *Guard) Err() error {
	if g == nil {
		return nil
	}
	return context.Cause(g.stopped)
}

// Bind returns a context that also ends when a stop condition is met.
func (g *Guard) Bind(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	unbind := g.AfterStop(func() { cancel(g.Err()) })
	return ctx, func() {
		unbind()
		cancel(nil)
	}
}

// AfterStop is context.AfterFunc for a stop.
func (g *Guard) AfterStop(f func()) (cancel func() bool) {
	if g == nil {
		return func() bool { return true }
	}
	return context.AfterFunc(g.stopped, f)
}

// Check evaluates the stop conditions now. It returns an error if one is met, or if they cannot be evaluated.
func (g *Guard) Check(ctx context.Context) error {
	if g == nil {
		return nil
	}
	return g.evaluate(ctx, true)
}

// Begin announces a fault, unless Check returns an error. Call end when the fault is over.
func (g *Guard) Begin(ctx context.Context, f fault.Fault) (end func(), err error) {
	if g != nil && g.Err() == nil && !g.effects.underway() {
		g.links.verify(ctx, true)
	}
	err = g.Check(ctx)
	if g == nil || err != nil {
		return func() {}, err
	}
	return g.effects.begin(f), nil
}

// AllowDeletions lets a user's code delete Vault pods between the faults, until done is called.
func (g *Guard) AllowDeletions() (done func()) {
	if g == nil {
		return func() {}
	}
	g.effects.lenient.Add(1)
	return sync.OnceFunc(func() {
		if g.effects.begun() { // the last deletion may not have been observed yet
			g.effects.announce(func(corev1.Pod) bool { return true }, true)
		}
		g.effects.lenient.Add(-1)
	})
}

// Repair calls a function whose restart repairs a violation, and must therefore not be refused because of it.
func (g *Guard) Repair(restart func() error) error {
	if g != nil {
		g.tolerant.Store(true)
		defer g.tolerant.Store(false)
	}
	return restart()
}

func (g *Guard) evaluate(ctx context.Context, beforeFault bool) error {
	g.evaluating.Lock()
	defer g.evaluating.Unlock()
	if g.Err() != nil {
		return g.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, guardTimeout)
	defer cancel()
	stop, err := g.find(ctx, beforeFault)
	if stop == nil {
		return err
	}
	g.opts.Log.Append(timeline.Event{Kind: timeline.Note, Subject: "stop", Value: stop.Error()})
	if !stop.since.IsZero() { // the promises must not include the time that the detection took
		g.opts.Log.Append(timeline.Event{At: stop.since, Kind: timeline.End, Value: "stopped early"})
	}
	if g.opts.OnStop != nil {
		g.opts.OnStop(stop)
	}
	g.stop(stop)
	return stop
}

// find returns the first condition that is met, even if another one cannot be evaluated.
func (g *Guard) find(ctx context.Context, beforeFault bool) (*Stop, error) {
	if g.opts.Claim.Lost() {
		return newStop(LeaseLost, errors.New("its Lease was deleted or taken over")), nil
	}
	if g.opts.StopIf != nil {
		why := g.opts.StopIf()
		if why != nil {
			return newStop(Halted, why), nil
		}
	}
	haltErr := fault.CheckHalt(ctx, g.opts.Vault.Client, g.opts.Vault.Cluster, g.opts.Vault.Namespace)
	if errors.Is(haltErr, fault.ErrStopped) {
		return &Stop{error: haltErr, Condition: Halted}, nil
	}
	stop, podErr := g.pods.poll(ctx)
	due := beforeFault || g.effects.inEffect() && time.Since(g.promisesAt) >= promiseInterval
	if stop == nil && due && g.opts.Promises != nil && !g.tolerant.Load() {
		g.promisesAt = time.Now()
		stop = g.opts.Promises.violation(g.opts.Log, !beforeFault)
	}
	if stop != nil && stop.Condition != PodLost && g.links.lost.Load() == nil {
		g.links.verify(ctx, false) // Vault is not to blame if it failed because of the network
	}
	return cmp.Or(g.links.lost.Load(), stop), errors.Join(haltErr, podErr)
}

// recovered ends the excuses of the past faults, once Vault is healthy again.
func (g *Guard) recovered(ctx context.Context) {
	if g != nil && g.evaluate(ctx, false) == nil {
		g.effects.supersede()
	}
}

// Recovering counts the time until done is called as part of the latest fault. A fault such as a kill has nothing to
// undo, but another pod that crashes during the failover is still a finding.
func (g *Guard) Recovering() (done func()) {
	if g == nil {
		return func() {}
	}
	g.effects.recovering.Add(1)
	return func() { g.effects.recovering.Add(-1) }
}
