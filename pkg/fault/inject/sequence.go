package inject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// stopUndoTimeout limits the undo after a stop.
const stopUndoTimeout = 4 * time.Minute

// Sequence takes one fault through its steps. Call Start first.
type Sequence struct {
	Fault fault.Fault
	// Env, if set, records which pods the fault may delete, for a run that unseals them.
	Env *fault.Env
	// Decider, if set, decides whether the fault may be injected.
	Decider *fault.Env
	// Cue, if set, runs between the decision and the injection, for a fault that must coincide with something brief.
	Cue func(context.Context) error
	// Guard, if set, refuses or undoes the fault when a stop condition is met.
	Guard *Guard
	// Log receives the promises that the fault suspends and, if it has an ID, each state that it reaches.
	Log *timeline.Log
	ID  string
	// Fenced means that other pods correct the label of a pod that cannot.
	Fenced bool
	// UndoTimeout, if set, lets Hold undo the fault even after its context has ended.
	UndoTimeout time.Duration
	// HeldFor, if set, is how long the fault is meant to last. Hold then renews it before its Duration expires.
	HeldFor time.Duration

	At      time.Time     // when the injection was requested
	Witness fault.Witness // zero until it is found
	Ending  time.Time     // when Hold requested the undo
	Ended   time.Time     // when Over was called

	resume   func()
	injected fault.Injected
	undo     func(context.Context) error
	// cancelStop removes the undo after a stop, which would otherwise keep the fault in memory until the run ends.
	cancelStop func() bool
	// busy keeps the undo after a stop from overlapping with the wait for the witness, which uses the same objects.
	busy *sync.Mutex
}

// Start injects the fault. If it succeeds, the caller must register Undo as a cleanup. If the decision or the guard
// refuses the fault, At remains zero.
func (s *Sequence) Start(ctx context.Context) error {
	if err := s.decide(ctx); err != nil {
		return err
	}
	return s.start(ctx)
}

// decide returns fault.ErrUnavailable if the fault is not safe. Any fault can make Kubernetes replace any pod, for
// example through a liveness probe.
func (s *Sequence) decide(ctx context.Context) (err error) {
	if s.Decider == nil {
		return nil
	}
	var all []corev1.Pod
	if s.Decider.Target != nil {
		all, err = s.Decider.Target.Pods(ctx)
	}
	if err != nil {
		return NotReadyError{err}
	}
	d := fault.Disruption{Others: all, KeepsPods: true, InTurn: true}
	if _, inSteps := s.Fault.(stepwise); !inSteps {
		terminates := mayTerminate(s.Fault)
		d.Pods = slices.DeleteFunc(slices.Clone(all), func(p corev1.Pod) bool { return !terminates(p) })
		impaired, _ := fault.PodsOf(s.Fault)
		d.Impaired = slices.DeleteFunc(slices.Clone(all), func(p corev1.Pod) bool { return !slices.Contains(impaired, p.Name) })
	}
	_, err = s.Decider.Decide(ctx, d)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fault.ErrStopped), errors.Is(err, fault.ErrUnsettled), ctx.Err() != nil:
		return NotReadyError{cmp.Or(s.Guard.Check(ctx), err)}
	}
	if errors.As(err, new(report.BlockedError)) { // it has the complete reason of a check
		return err
	}
	return fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
}

func (s *Sequence) start(ctx context.Context) (err error) {
	end, err := s.Guard.Begin(ctx, s.Fault)
	if err != nil {
		return NotReadyError{err}
	}
	if s.Cue != nil {
		err = s.Cue(ctx)
	}
	if err != nil {
		end()
		return NotReadyError{err}
	}
	obstacles := fault.ObstaclesOf(s.Fault)
	if s.Fenced {
		obstacles &^= fault.StaleLabel
	}
	pods, _ := fault.PodsOf(s.Fault)
	resume := Suspend(s.Log, s.Fault.Kind(), obstacles, pods...)
	over := func() {}
	if _, inSteps := s.Fault.(stepwise); s.Decider != nil && !inSteps { // each step is decided as a fault of its own
		over = s.Decider.InEffect()
	}
	s.resume = func() {
		resume()
		over()
		end()
	}
	s.reach("injecting")
	err = s.Env.RecordDeletion(ctx, mayTerminate(s.Fault))
	s.At = time.Now()
	if err == nil {
		s.injected, err = s.Fault.Inject(ctx)
	}
	if err != nil {
		s.resume()
		return err
	}
	s.undo, s.busy = fault.Undo(s.injected), new(sync.Mutex)
	s.reach("injected")
	s.busy.Lock() // after a stop, the callback starts at once, and reads cancelStop
	defer s.busy.Unlock()
	// The caller may be running a user's function that ignores its context.
	s.cancelStop = s.Guard.AfterStop(func() {
		s.busy.Lock()
		defer s.busy.Unlock()
		_ = s.Undo(ctx) // the caller's cleanup retries, and reports the error
	})
	return nil
}

// AwaitWitness waits for proof that the fault took effect.
func (s *Sequence) AwaitWitness(ctx context.Context) error {
	ctx, release := s.Guard.Bind(ctx)
	defer release()
	s.busy.Lock()
	defer s.busy.Unlock()
	witness, err := fault.AwaitWitness(ctx, s.injected)
	if err != nil {
		s.reach("no-witness")
		return err
	}
	s.Witness = witness
	s.reach("witnessed")
	return nil
}

// Undo undoes the fault once. If that fails, the next call retries. It is safe for concurrent use.
func (s *Sequence) Undo(ctx context.Context) error {
	err := s.undo(ctx)
	if err != nil && ctx.Err() != nil && s.Guard.Err() != nil { // the stop has canceled ctx
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopUndoTimeout)
		defer cancel()
		err = s.undo(detached)
	}
	if err == nil {
		s.cancelStop()
		s.resume()
	}
	return err
}

// Over records that the fault has ended.
func (s *Sequence) Over() {
	s.resume()
	s.reach("recovered")
	s.Ended = time.Now()
}

// Errors holds the error of each step of Hold, because they mean different things for a verdict.
type Errors struct{ Witness, During, Renew, Undo error }

// Hold waits for the witness, calls the during functions until one fails, and undoes the fault, even after a panic.
func (s *Sequence) Hold(ctx context.Context, during ...func(context.Context) error) (errs Errors) {
	defer func() {
		if s.UndoTimeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), s.UndoTimeout)
			defer cancel()
		}
		s.Ending = time.Now()
		errs.Undo = s.Undo(ctx)
	}()
	errs.Witness = s.AwaitWitness(ctx)
	if errs.Witness != nil {
		return errs
	}
	held, stopRenewing := s.keepRenewed(ctx)
	defer func() { errs.Renew = stopRenewing() }()
	for _, f := range during {
		errs.During = f(held)
		if errs.During != nil {
			break
		}
	}
	return errs
}

// reach records a state change of the fault.
func (s *Sequence) reach(state string) {
	if s.ID != "" {
		detail := s.Fault.Kind() + " of " + s.Fault.Target()
		s.Log.Append(timeline.Event{Kind: timeline.Fault, Subject: s.ID, Value: state, Detail: detail})
	}
}

// Suspend records the promises that obstacles make impossible. If there are pods, the others keep their promises. The
// bounds start again when resume is called.
func Suspend(log *timeline.Log, cause string, obstacles fault.Obstacle, pods ...string) (resume func()) {
	affected := strings.Join(pods, ",")
	note := func(kind timeline.Kind) {
		if obstacles&fault.NoLabelUpdates != 0 {
			log.Append(timeline.Event{Kind: kind, Subject: string(report.Routing), Value: cause})
		} else if obstacles&fault.StaleLabel != 0 {
			log.Append(timeline.Event{Kind: kind, Subject: string(report.Routing), Value: cause, Detail: affected})
		}
		if obstacles&fault.NoUnseal != 0 {
			log.Append(timeline.Event{Kind: kind, Subject: string(report.Reunseal), Value: cause, Detail: affected})
		}
	}
	note(timeline.Suspended)
	return sync.OnceFunc(func() { note(timeline.Resumed) })
}
