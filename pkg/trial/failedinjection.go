package trial

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// notInjected ends a fault whose injection failed, and returns the verdict. A part of it may have hit, for which
// clients had no Vault: then it is in the report, and over when Vault is whole again.
func notInjected(ctx context.Context, r *conformance.Case, f report.Fault, note func(state string), why error) error {
	if !begun(why) {
		note("recovered")
		if errors.Is(why, fault.ErrUnavailable) {
			return why
		}
		return r.CannotTell(why)
	}
	verdict := timedOutSince(ctx, r, f.InjectedAt, r.CannotTell(why))
	_, _ = WaitHealthy(ctx, r.Target) // whoever breaks something next waits for it too
	f.RecoveredAt = time.Now()
	note("recovered")
	var events []timeline.Event
	if r.Traffic != nil && r.Traffic.Caught(ctx) == nil {
		events = r.Log.Since(f.InjectedAt)
	}
	r.Fault(halfway(f, events))
	return verdict
}

// timedOutSince returns the error of an injection or a witness that began at since. It names an overloaded machine as
// a possible cause: Chaos Mesh starts several programs for each pod, which then takes tens of seconds.
func timedOutSince(ctx context.Context, r *conformance.Case, since time.Time, err error) error {
	if r.Traffic == nil || ctx.Err() != nil {
		return err
	}
	return timedOut(r, err, Overload(r, since, time.Now()))
}

// timedOut adds the evidence of an overload, if any, to an inconclusive timeout.
func timedOut(r *conformance.Case, err error, overload string) error {
	timeout := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, fault.ErrNoWitness)
	if overload == "" || !timeout || conformance.Broken(err) {
		return err
	}
	return r.Spoiled("%w; but the machine was overloaded: %s", err, overload)
}

// begun reports whether anything was done to Vault before an injection failed.
func begun(why error) bool {
	for _, refusal := range []error{fault.ErrUnavailable, target.ErrNoPrivilege, target.ErrNoCustody} {
		if errors.Is(why, refusal) {
			return false
		}
	}
	return true
}

// halfway is what the report says of a fault of which only a part may have hit.
func halfway(f report.Fault, events []timeline.Event) report.Fault {
	f.Unjudged = "the injection failed or was incomplete"
	f.OutageMS = probe.Outage(events, f.InjectedAt, f.RecoveredAt).MS()
	return f
}
