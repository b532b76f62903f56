package trial

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// notInjected handles a failed injection and returns the verdict. If the fault may have partly taken effect and
// caused an outage, it is added to the report and ends when Vault is healthy again.
func (in *Injection) notInjected(ctx context.Context, cause error) error {
	r := in.r
	if in.At().IsZero() {
		return r.ObservationError(cause)
	}
	if !mayHaveStarted(cause) {
		in.Over()
		return r.ObservationError(cause) // an unavailable fault still skips the check
	}
	verdict := timedOutSince(ctx, r, in.At(), r.ObservationError(cause))
	_, _ = r.WaitHealthy(ctx, HealthyTimeout) // the next injection also waits for this
	in.Over()
	var events []timeline.Event
	if r.Traffic != nil && r.Traffic.Sync(ctx) == nil {
		events = r.Log.Since(in.At())
	}
	r.Fault(partialInjection(in.entry(), events))
	return verdict
}

// timedOutSince returns the error of an injection or a witness that began at since. It names an overloaded machine as
// a possible cause: Chaos Mesh starts several programs for each pod, which then takes tens of seconds.
func timedOutSince(ctx context.Context, r *conformance.Case, since time.Time, err error) error {
	if err == nil || r.Traffic == nil || ctx.Err() != nil {
		return err
	}
	return timedOut(r, err, overload(r, since, time.Now()))
}

// timedOut adds the evidence of an overload, if any, to an inconclusive timeout.
func timedOut(r *conformance.Case, err error, overload string) error {
	timeout := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, fault.ErrNoWitness)
	if overload == "" || !timeout || conformance.IsFailure(err) {
		return err
	}
	return r.Overloaded("%w; but the machine was overloaded: %s", err, overload)
}

// mayHaveStarted reports whether an injection may have affected Vault before it failed with the given error.
func mayHaveStarted(cause error) bool {
	return !errors.Is(cause, fault.ErrUnavailable) && !errors.Is(cause, target.ErrNoPrivilege) && !errors.Is(cause, target.ErrNoCustody)
}

// partialInjection returns the report entry for a fault that may have partly taken effect.
func partialInjection(f report.Fault, events []timeline.Event) report.Fault {
	f.Unjudged = "the injection failed or was incomplete"
	outages := probe.Outages(events, f.InjectedAt, f.RecoveredAt)
	f.OutageMS, f.Outages = probe.Total(outages).MS(), inject.Intervals(outages)
	return f
}
