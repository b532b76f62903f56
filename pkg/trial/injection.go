package trial

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Injection is an injected fault that a check observes in its own way, without a full trial. It appears in the
// timeline and the report like any other fault.
type Injection struct {
	r      *conformance.Case
	steps  *inject.Sequence
	undone atomic.Bool // by the check, as opposed to its cleanup
	ending time.Time   // when the check requested the undo
	record report.Fault
}

// Inject injects the n-th fault of a check. The fault is undone however the check ends. The check should
// return the error as its result.
func Inject(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*Injection, error) {
	return InjectAfter(ctx, r, n, f, nil)
}

// InjectAfter is like [Inject] for a fault that must coincide with something brief. The decision on the fault takes
// time, so it comes first. The fault is then injected as soon as cue returns.
func InjectAfter(
	ctx context.Context, r *conformance.Case, n int, f fault.Fault, cue func(context.Context) error,
) (*Injection, error) {
	if err := checkDataSafety(ctx, r, f); err != nil {
		return nil, err
	}
	id := r.FaultID(r.Check.ID, n)
	steps := &inject.Sequence{
		Fault: f, Env: r.Faults, Decider: r.Faults, Cue: cue, Guard: r.Guard, ID: id, Log: r.Log, Fenced: r.Traits.Fence,
	}
	in := &Injection{r: r, steps: steps, record: report.Fault{ID: id, Check: r.Check.ID}}
	r.By("%s: injecting %s of %s", id, f.Kind(), f.Target())
	if err := steps.Start(ctx); err != nil {
		return nil, in.notInjected(ctx, err)
	}
	r.DeferCleanup(in.cleanUp)
	return in, nil
}

// checkDataSafety returns fault.ErrUnavailable if a fault could destroy Vault's data.
func checkDataSafety(ctx context.Context, r *conformance.Case, f fault.Fault) error {
	return preflightResult(r, inject.CheckData(ctx, r.Target, r.Traits, f))
}

func preflightResult(r *conformance.Case, err error) error {
	if errors.As(err, new(inject.NotReadyError)) {
		return r.ObservationError(err)
	}
	return err
}

// entry returns the fault as the report shows it.
func (in *Injection) entry() report.Fault {
	f, steps := in.record, in.steps
	f.Kind, f.Target = steps.Fault.Kind(), steps.Fault.Target()
	f.Witness, f.WitnessedAt = steps.Witness.Evidence, steps.Witness.At
	f.InjectedAt, f.EndingAt, f.RecoveredAt = steps.At, steps.Ending, steps.Ended
	return f
}

// cleanUp undoes the fault if the check has not, and records its end. Otherwise, if a check returned during its fault,
// all later outages would be attributed to that fault.
func (in *Injection) cleanUp(ctx context.Context) error {
	if in.undone.Load() {
		return nil
	}
	err := in.steps.Undo(ctx)
	if err == nil {
		noteDisruptionEnd(in.r, in.record.ID, time.Now())
	}
	return err
}

// At is when the fault was injected.
func (in *Injection) At() time.Time { return in.steps.At }

// Witness waits for proof that the fault took effect. The check should return the error as its result.
func (in *Injection) Witness(ctx context.Context) error {
	return timedOutSince(ctx, in.r, in.At(), in.steps.AwaitWitness(ctx))
}

// Undo undoes the fault. The check should return the error as its result.
func (in *Injection) Undo(ctx context.Context) error {
	if !in.undone.Load() {
		in.ending = time.Now()
	}
	if err := in.steps.Undo(ctx); err != nil {
		return in.r.Inconclusive("cannot undo %s: %w", in.record.ID, err)
	}
	in.undone.Store(true)
	in.Over()
	return nil
}

// Over records that the fault has ended, because it was undone or replaced by the next one.
func (in *Injection) Over() { in.steps.Over() }

// Report adds the fault to the report, with the outage if load is running. Defer it once the fault is
// injected.
func (in *Injection) Report(ctx context.Context) {
	if !in.steps.Ended.IsZero() {
		defer func() { noteDisruptionEnd(in.r, in.record.ID, time.Now()) }()
	}
	// The verdict on the run needs some load after every fault, also after the last one.
	if in.r.Traffic != nil && FlowUntil(ctx, in.r, in.steps.Ended.Add(probe.Calm)) == nil && CaughtUp(ctx, in.r) == nil {
		outages := probe.Outages(in.r.Log.Events(), in.At(), time.Now())
		if len(outages) > 0 && in.r.Traffic.Sync(ctx) == nil { // the outage may continue
			outages = probe.Outages(in.r.Log.Events(), in.At(), time.Now())
		}
		recordOutage(&in.record, totalUntilUndo(outages, in.ending), outages)
		requests := probe.Measure(in.r.Log.Since(in.At()), in.At(), time.Now())
		in.record.FailedRequests = new(requests.Total - requests.OK)
		in.record.Active, in.record.Successor = inject.LeadersAround(in.r.Log.Events(), in.At(), "")
	}
	in.r.Fault(in.entry())
}
