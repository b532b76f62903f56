// Package inject is the engine that takes a fault through a trial, for both the checks and the Go library. Start at
// [Trial.Run]. It does not depend on Ginkgo.
package inject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Vault is the part of target.Target that a trial uses.
type Vault interface {
	DataHolder
	Unsealer(context.Context) (string, error)
}

// Trial injects one fault under load. The caller sets the Log and the ID of its Sequence.
type Trial struct {
	Sequence
	Vault  Vault
	Traits target.Traits
	// Service is the Service that Load uses.
	Service string
	Load    Load
	// Jitter lengthens the baseline. OwnBaseline starts it after Choose, instead of at the latest change of Vault's state.
	Jitter      time.Duration
	OwnBaseline bool

	// Ready waits until Vault is healthy before the fault, and Recovered after it.
	Ready     func(context.Context) ([]target.PodState, error)
	Recovered func(context.Context) error
	// Choose returns the fault for the state of Vault.
	Choose func(ctx context.Context, pods []target.PodState, active target.PodState) (fault.Fault, error)
	// Admit, if set, waits until the machine can measure a trial, and reports whether it had to.
	Admit func(context.Context) (waited bool, err error)
	// Discarded receives the reason why the preflight starts again.
	Discarded func(error)
	// Step, if set, receives what the trial does or waits for next.
	Step func(string)
	// Injected must register Undo as a cleanup.
	Injected func()
	// During runs while the fault is in effect. Without it, the fault lasts until Vault has recovered.
	During []func(context.Context) error
}

// Outcome is what a trial observed.
type Outcome struct {
	// Active is the pod that was active before the fault.
	Active string
	Span   timeline.Span
	// Events has all changes of state, and the operations since Span.Start.
	Events   []timeline.Event
	Outages  []probe.Window
	Requests probe.Availability
	Phases   report.Phases

	Errors
	// Unhealthy is the error of Recovered, LoadErr that of a load that stopped, and TrafficErr that of one that was too
	// thin to show every outage.
	Unhealthy, LoadErr, TrafficErr error
	// Stopped is the stop condition that ended the trial. The measurements are then invalid.
	Stopped error
}

// Run performs the trial. It returns an error if the fault was not injected; At is then zero unless that was attempted.
// The errors of the later steps are in the outcome. Nothing is measured if the undo fails.
func (t *Trial) Run(ctx context.Context) (o Outcome, err error) {
	ctx, release := t.Guard.Bind(ctx)
	defer release()
	defer func() {
		o.Stopped = t.Guard.Err()
		if err != nil && o.Stopped != nil {
			err = NotReadyError{t.withStop(err, o.Stopped)}
		}
	}()
	if t.HeldFor > 0 { // a run that is killed at the end leaves the fault until it expires
		err = checkAbsence(ctx, t.Vault, t.Traits, t.HeldFor+fault.LongestDuration)
	}
	if err != nil {
		return o, err
	}
	if err := t.preflight(ctx, &o); err != nil {
		return o, err
	}
	t.step("injecting " + t.Fault.Kind() + " of " + t.Fault.Target())
	if err := t.start(ctx); err != nil {
		return o, err
	}
	t.Injected()
	defer t.Guard.Recovering()()
	t.step("waiting for the fault to take effect")
	o.Span.Fault = t.At
	o.Errors = t.Hold(ctx, t.During...) // witness, hold and undo
	if o.Undo == nil && t.Guard.Err() == nil {
		t.recover(ctx, &o)
		if o.Unhealthy == nil {
			t.Guard.recovered(ctx)
		}
		t.record(ctx, &o)
	}
	return o, nil
}

// withStop returns the stop that explains an error. It keeps the error of an injection that may have changed something,
// because that includes a failure to roll the change back.
func (t *Trial) withStop(err, stop error) error {
	switch {
	case t.At.IsZero(), errors.Is(err, fault.ErrUnavailable):
		return stop
	case errors.Is(err, stop):
		return err
	}
	return fmt.Errorf("%w; the injection ended with: %w", stop, err)
}

func (t *Trial) step(what string) {
	if t.Step != nil {
		t.Step(what)
	}
}

// recover waits until Vault is healthy, stays healthy under load, and its Services follow the leader.
func (t *Trial) recover(ctx context.Context, o *Outcome) {
	held := len(t.During) > 0
	if held {
		t.Over()
	}
	o.Unhealthy = t.Recovered(ctx)
	if !held && o.Unhealthy == nil {
		t.Over()
	}
	o.LoadErr = t.flowUntil(ctx, t.At.Add(Baseline)) // even an instantaneous fault needs enough requests
	o.Span.Recovered = time.Now()
	o.LoadErr = cmp.Or(o.LoadErr, t.Load.Flow(ctx, Baseline))
	if o.Unhealthy == nil && o.LoadErr == nil {
		o.Unhealthy = t.Recovered(ctx)
		t.step("waiting for the Services to route to the active pod")
		AwaitRouting(ctx, t.Log)
	}
}

// record waits for the end of an outage that has only just begun, and measures the trial.
func (t *Trial) record(ctx context.Context, o *Outcome) {
	t.step("waiting for the last requests of the trial")
	measure := func() (open bool, err error) {
		o.Span.End = time.Now()
		err = CaughtUp(ctx, t.Load, t.Log, t.At, o.Span.End)
		o.Events = t.Log.Since(o.Span.Start)
		o.Outages = probe.Outages(o.Events, t.At, o.Span.End)
		return probe.Total(o.Outages).Open, err
	}
	flow := func(d time.Duration) error { return t.Load.Flow(ctx, d) }
	o.LoadErr = cmp.Or(o.LoadErr, probe.Settle(measure, flow))
	o.Requests = probe.Measure(o.Events, t.At, o.Span.End)
	o.Phases = probe.Phases(o.Events, probe.Hit{At: t.At, Until: o.Span.End, Active: o.Active, Service: t.Service})
	o.TrafficErr = timeline.CheckTraffic(o.Events, o.Span, t.Load.RateDuring(o.Span))
}

// AwaitRouting waits until the Services follow the leader or have exceeded their bound, so that the next fault neither
// hides nor inherits wrong routing.
func AwaitRouting(ctx context.Context, log *timeline.Log) report.Promise {
	ctx, cancel := context.WithTimeout(ctx, RoutingTimeout)
	defer cancel()
	for {
		now := time.Now()
		p, pending := promisecheck.Routing(append(log.Since(now), timeline.Event{At: now}))
		if !pending || timeline.Sleep(ctx, SamplingDelay) != nil {
			return p
		}
	}
}

// RoutingTimeout limits AwaitRouting, for a Vault whose bounds are longer.
const RoutingTimeout = 2 * time.Minute

// Intervals converts a trial's outages to the value of [report.Fault.Outages].
func Intervals(outages []probe.Window) *[]report.Interval {
	if len(outages) == 0 {
		return nil
	}
	var intervals []report.Interval
	for _, w := range outages {
		intervals = append(intervals, report.Interval{Start: w.Start, End: w.End})
	}
	return &intervals
}
