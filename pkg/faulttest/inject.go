package faulttest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/datasafe"
	"github.com/vaultproof/vaultproof/pkg/internal/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// around is how long the load runs before and after a fault, to show that the fault caused any effect in between.
	around = 3 * time.Second
	// Lead is the minimum time between the choice of a fault and its injection.
	Lead = around
	// healthyTimeout is how long Vault may take to become healthy again. It covers the kubelet's backoff, a container
	// restart and unsealing.
	healthyTimeout = 2 * time.Minute
)

// Inject injects one fault while clients read and write. It waits for proof that the fault took effect,
// undoes it, waits until Vault is healthy again, and returns what clients observed from before the fault
// until then. The during functions run while the fault is in effect. Without any, the fault is undone as
// soon as its witness is found.
//
// The result is not valid if there is an error, for example if the fault cannot be injected
// (fault.ErrUnavailable), has no witness (fault.ErrNoWitness), or there was too little load to detect an
// outage (probe.ErrTraffic).
func Inject(ctx context.Context, t T, v *Vault, choose Choose, during ...func(context.Context) error) (Result, error) {
	l, err := StartLoad(ctx, t, v)
	if err != nil {
		return Result{}, err
	}
	_, err = l.Inject(ctx, choose, during...)
	result, stopErr := l.Stop(ctx)
	return result, errors.Join(err, stopErr)
}

// Inject is like the function Inject, but uses the running load. It injects one fault at a time. Lost
// writes are reported when the load is stopped.
func (l *Load) Inject(ctx context.Context, choose Choose, during ...func(context.Context) error) (Injection, error) {
	l.injecting.Lock()
	defer l.injecting.Unlock()
	if l.ended {
		return Injection{}, errors.New("the load was stopped, so the fault's effect cannot be measured: start a new load")
	}
	state, err := l.healthyState(ctx)
	if err != nil {
		return Injection{}, err
	}
	chosen, err := choose(state)
	if err == nil && chosen == nil {
		err = errors.New("the function returned neither a fault nor an error")
	}
	if err != nil {
		return Injection{}, fmt.Errorf("choosing a fault: %w", err)
	}
	if err := datasafe.Check(ctx, l.vault, l.vault.Traits, chosen); err != nil {
		return Injection{}, fmt.Errorf("before the fault: %w", err)
	}
	i := Injection{Kind: chosen.Kind(), Target: chosen.Target(), Active: state.Active.Pod.Name}
	span := probe.Span{Start: time.Now()}
	if err := l.clients.Flow(ctx, around); err != nil {
		return i, err
	}
	steps := inject.Sequence{Fault: chosen, UndoTimeout: undoTimeout}
	if err := steps.Start(ctx); err != nil {
		return i, fmt.Errorf("injecting %s of %s: %w", i.Kind, i.Target, err)
	}
	l.later(steps.Undo) // in case the test ends first
	errs := steps.Hold(ctx, during...)
	if errs.Undo != nil {
		errs.Undo = fmt.Errorf("cannot undo the fault: %w", errs.Undo)
	}
	span.Fault, i.At, i.Witness = steps.At, steps.At, steps.Witness
	err = errors.Join(errs.Witness, errs.During, errs.Undo, l.recovered(ctx, &span))
	i.measure(l, span)
	l.mu.Lock()
	l.injections = append(l.injections, i)
	l.mu.Unlock()
	if err != nil {
		return i, fmt.Errorf("after %s of %s: %w", i.Kind, i.Target, err)
	}
	return i, nil
}

// healthyState checks that Vault is healthy and can recover from a fault, and returns its state.
func (l *Load) healthyState(ctx context.Context) (State, error) {
	// Other errors are ignored here, because the pods' states explain them better.
	if _, err := l.vault.Unsealer(ctx); errors.Is(err, target.ErrNoUnsealer) {
		return State{}, fmt.Errorf("%w: it could leave Vault sealed: %w", fault.ErrUnavailable, err)
	}
	pods, err := l.awaitHealthy(ctx)
	if err != nil {
		return State{}, fmt.Errorf("before the fault: %w", err)
	}
	active, err := target.OnlyActive(pods)
	return State{Faults: l.faults, Active: active, Pods: pods, Selector: l.selector, Vault: l.target}, err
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

// recovered waits until Vault is healthy and clients are served, and records the times in span. It fails if there was
// too little load to determine that.
func (l *Load) recovered(ctx context.Context, span *probe.Span) error {
	flow := func(d time.Duration) error { return l.clients.Flow(ctx, d) }
	_, healthErr := l.awaitHealthy(ctx)
	// Even an instantaneous fault must be observed for a minimum time.
	flowErr := flow(time.Until(span.Fault.Add(around)))
	span.Recovered = time.Now()
	flowErr = errors.Join(flowErr, flow(around), probe.Settle(func() (open bool, err error) {
		span.End = time.Now()
		err = flow(probe.Lag) // let all events reach the timeline
		return probe.Outage(l.log.Since(span.Start), span.Fault, span.End).Open, err
	}, flow))
	if err := errors.Join(healthErr, flowErr); err != nil {
		return err
	}
	return probe.CheckTraffic(l.log.Since(span.Start), *span, l.clients.Rate())
}

func (i *Injection) measure(l *Load, span probe.Span) {
	events := l.log.Since(span.Start)
	i.Whole = span.Recovered
	i.Outages = probe.Outages(events, span.Fault, span.End)
	i.Outage = probe.Total(i.Outages)
	i.Operations = probe.Measure(events, span.Fault, span.End)
	i.Latency = probe.Latencies(l.clients.Between(span.Start, span.End), span)
	i.Phases = probe.Phases(events, probe.Hit{At: span.Fault, Until: span.End, Active: i.Active, Service: l.service})
	i.Lateness = l.clients.Lateness(span.Fault, span.End)
}
