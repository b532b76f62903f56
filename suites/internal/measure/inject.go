package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// Lead is the minimum time between the choice of a fault and its injection.
	Lead = inject.Baseline
	// healthyTimeout is how long Vault may take to become healthy again. It covers the kubelet's backoff, a container
	// restart and unsealing.
	healthyTimeout = 2 * time.Minute
)

// Inject injects one fault at a time. It waits for proof that the fault took effect, undoes it, waits until Vault is
// healthy again, and returns what clients observed. Lost writes are reported when the load is stopped. The during
// functions run while the fault is in effect. Without any, the fault is undone as soon as its witness is found.
//
// The result is not valid if there is an error, for example if the fault cannot be injected
// (fault.ErrUnavailable), has no witness (fault.ErrNoWitness), or there was too little load to detect an
// outage (timeline.ErrTraffic). A restart precondition that has not passed makes every fault unavailable. After a stop
// condition (fault.ErrStopped), the fault is undone, and further ones are refused.
func (l *Load) Inject(ctx context.Context, choose faulttest.Choose, during ...func(context.Context) error) (Injection, error) {
	if l.confirm != nil {
		if err := l.confirm(ctx); err != nil {
			return Injection{}, err
		}
	}
	l.injecting.Lock()
	defer l.injecting.Unlock()
	if l.ended {
		return Injection{}, errors.New("the load was stopped, so the fault's effect cannot be measured: start a new load")
	}
	err := l.handle.permitFault()
	if err != nil {
		return Injection{}, err
	}
	t := l.newTrial(choose, during)
	o, err := t.Run(ctx)
	if t.At.IsZero() {
		return Injection{}, err
	}
	var fired *report.Alerts
	defer func() {
		attempt := attemptOf(t, o.Active)
		attempt.Alerts = fired
		l.attempts = append(l.attempts, attempt)
	}()
	_, elected := inject.Elections(o.Events, t.At, o.Active)
	i := Injection{
		Kind: t.Fault.Kind(), Target: t.Fault.Target(), Active: o.Active, LeaderChanges: len(elected), Witness: t.Witness,
		At: t.At, Recovered: o.Span.Recovered,
		Outage: probe.Total(o.Outages), Outages: o.Outages, Operations: o.Requests, Phases: o.Phases,
		Sealed: podsIn(o.Events, t.Ending, "sealed"),
	}
	if l.traits.AutoUnseal() {
		i.Sealed = podsIn(o.Events, t.Ending, "sealed", "unreachable")
	}
	if err != nil {
		return i, fmt.Errorf("injecting %s of %s: %w", i.Kind, i.Target, err)
	}
	if o.Stopped != nil && o.Undo == nil {
		t.Over()
		fired = l.run.Alerts.During(ctx, t.At, t.Ended)
		return i, fmt.Errorf("%s of %s was undone: %w", i.Kind, i.Target, o.Stopped)
	}
	if o.Undo != nil {
		o.Undo = fmt.Errorf("cannot undo the fault: %w", o.Undo)
	} else {
		i.Lateness = l.clients.Lateness(t.At, o.Span.End)
		fired = l.run.Alerts.During(ctx, t.At, t.Ended)
		i.Alerts, o.Stopped = fired, cmp.Or(o.Stopped, l.run.Alerts.Err())
	}
	l.injections = append(l.injections, i)
	if err := errors.Join(o.Stopped, o.Witness, o.During, o.Undo, cmp.Or(o.Unhealthy, o.LoadErr, o.TrafficErr)); err != nil {
		return i, fmt.Errorf("after %s of %s: %w", i.Kind, i.Target, err)
	}
	return i, nil
}

func (l *Load) newTrial(choose faulttest.Choose, during []func(context.Context) error) *inject.Trial {
	t := &inject.Trial{
		ID: l.nextID(), Decider: l.decider, Log: l.log, UndoTimeout: undoTimeout,
		Vault: l.vault, Traits: l.traits, Service: l.service, Load: l.clients, OwnBaseline: true,
		Ready: l.awaitHealthy, During: during,
		Discarded: func(why error) { slog.Warn("choosing the fault again", "reason", why.Error()) },
	}
	t.Guard = l.run.Guard
	t.Choose = func(_ context.Context, pods []target.PodState, active target.PodState) (fault.Fault, error) {
		now := faulttest.State{Faults: l.run.Faults, Active: active, Pods: pods, Selector: l.selector, Vault: l.target}
		now.Load = pacedLoad{Load: l}
		chosen, err := chooseFault(now, choose)
		if err != nil {
			return nil, fmt.Errorf("choosing a fault: %w", err)
		}
		return chosen, nil
	}
	t.Injected = func() { l.later(t.Undo) } // in case the test ends first
	t.Recovered = func(ctx context.Context) error {
		_, err := l.awaitRecovery(ctx)
		return err
	}
	return t
}

// nextID identifies the fault that is being injected.
func (l *Load) nextID() string { return fmt.Sprintf("fault #%d", len(l.attempts)+1) }

// needsRecover reports whether nothing in the cluster can undo a built-in fault.
func needsRecover(f fault.Fault, traits target.Traits) bool {
	switch f.(type) {
	case *fault.PowerOff, *fault.CustodyLoss:
		return true
	case *fault.LabelTamper:
		return !traits.Fence
	}
	return false
}

func (l *Load) awaitHealthy(ctx context.Context) ([]target.PodState, error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	pods, err := l.vault.WaitHealthy(ctx)
	if err != nil {
		return nil, fmt.Errorf("waiting for Vault to become healthy: %w", err)
	}
	return pods, nil
}

// notRecoveredError means that Vault did not become healthy after a fault, although the test waited for it.
type notRecoveredError struct{ error }

func (e notRecoveredError) Unwrap() error { return e.error }

// awaitRecovery is awaitHealthy after a fault.
func (l *Load) awaitRecovery(ctx context.Context) ([]target.PodState, error) {
	pods, err := l.awaitHealthy(ctx)
	if err != nil && ctx.Err() == nil {
		return nil, notRecoveredError{l.observer.WithPossibleCauses(ctx, err)}
	}
	return pods, err
}

// chooseFault calls a function, and returns an error for a result that would panic later.
func chooseFault(s faulttest.State, choose faulttest.Choose) (fault.Fault, error) {
	if choose == nil {
		return nil, errors.New("the fault is nil: pass one such as KillActive")
	}
	chosen, err := choose(s)
	if err != nil {
		return nil, err
	}
	fields := reflect.Indirect(reflect.ValueOf(chosen))
	if !fields.IsValid() {
		return nil, errors.New("the function returned neither a fault nor an error")
	}
	builtIn := fields.Kind() == reflect.Struct && fields.Type().PkgPath() == reflect.TypeFor[fault.Env]().PkgPath()
	if builtIn && s.Faults != nil && fields.FieldByName("Env").IsValid() && fields.FieldByName("Env").IsZero() {
		return nil, fmt.Errorf("the %T has no Env: set it to the field Faults of the State", chosen)
	}
	load := pacedOf(s).Load
	if load != nil && needsRecover(chosen, load.traits) {
		slog.Warn("if this test is killed, its next fault lasts until you run `vaultproof recover`", "fault", chosen.Kind())
	}
	return chosen, nil
}
