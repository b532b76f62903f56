package trial

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/internal/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Injection is an injected fault that a check observes in its own way, without a full trial. It appears in the
// timeline and the report like any other fault.
type Injection struct {
	r      *conformance.Case
	steps  inject.Sequence
	undone atomic.Bool // by the check, as opposed to its cleanup
	ending time.Time   // when the check requested the undo
	record report.Fault
}

// Inject injects the n-th fault of a check. The fault is undone however the check ends. The check should
// return the error as its result.
func Inject(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*Injection, error) {
	if err := checkDataSafety(ctx, r, f); err != nil {
		return nil, err
	}
	return start(ctx, r, f, report.Fault{ID: r.FaultID(r.Check.ID, n), Check: r.Check.ID})
}

// start injects a fault, completes its record for the report, and registers its cleanup.
func start(ctx context.Context, r *conformance.Case, f fault.Fault, record report.Fault) (*Injection, error) {
	r.By("%s: injecting %s of %s", record.ID, f.Kind(), f.Target())
	in := &Injection{r: r, record: record}
	in.steps = inject.Sequence{Fault: f, OnState: in.note, OnEnd: suspend(r, f)}
	err := in.steps.Start(ctx)
	in.record.Kind, in.record.Target, in.record.InjectedAt = f.Kind(), f.Target(), in.steps.At
	if err != nil {
		return nil, notInjected(ctx, r, in.record, in.note, err)
	}
	r.DeferCleanup(in.cleanUp)
	return in, nil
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

// hold waits for the witness, calls observe if it is set, and undoes the fault.
func (in *Injection) hold(ctx context.Context, observe observer, hit ActiveFault) (result, undoErr error) {
	errs := in.steps.Hold(ctx, func(ctx context.Context) error {
		if observe == nil {
			return nil
		}
		in.r.By("%s: observing Vault until the fault is undone", in.record.ID)
		return observe(ctx, hit)
	})
	in.undone.Store(errs.Undo == nil)
	in.record.EndingAt = in.steps.Ending
	return cmp.Or(in.recordWitness(ctx, errs.Witness), errs.During), errs.Undo
}

func (in *Injection) note(state string) { Note(in.r, in.record.ID, in.steps.Fault, state) }

// At is when the fault was injected.
func (in *Injection) At() time.Time { return in.record.InjectedAt }

// Witness waits for proof that the fault took effect. The check should return the error as its result.
func (in *Injection) Witness(ctx context.Context) error {
	return in.recordWitness(ctx, in.steps.AwaitWitness(ctx))
}

// recordWitness records the witness, or converts the error of the wait for it to the check's result.
func (in *Injection) recordWitness(ctx context.Context, err error) error {
	if err != nil {
		return timedOutSince(ctx, in.r, in.At(), err)
	}
	in.record.Witness, in.record.WitnessedAt = in.steps.Witness.Evidence, in.steps.Witness.At
	return nil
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
func (in *Injection) Over() {
	in.steps.OnEnd()
	in.note("recovered")
	in.record.RecoveredAt = time.Now()
}

// Report adds the fault to the report, with the outage if load is running. Defer it once the fault is
// injected.
func (in *Injection) Report(ctx context.Context) {
	if !in.record.RecoveredAt.IsZero() {
		defer func() { noteDisruptionEnd(in.r, in.record.ID, time.Now()) }()
	}
	// The verdict on the run needs some load after every fault, also after the last one.
	if in.r.Traffic != nil && FlowUntil(ctx, in.r, in.record.RecoveredAt.Add(probe.Calm)) == nil && CaughtUp(ctx, in.r) == nil {
		outage := totalUntilUndo(probe.Outages(in.r.Log.Events(), in.At(), time.Now()), in.ending)
		if outage.Failed > 0 && in.r.Traffic.Sync(ctx) == nil { // the outage may continue
			outage = totalUntilUndo(probe.Outages(in.r.Log.Events(), in.At(), time.Now()), in.ending)
		}
		in.record.OutageMS, in.record.LowerBound = outage.MS(), outage.LowerBound()
		requests := probe.Measure(in.r.Log.Since(in.At()), in.At(), time.Now())
		in.record.FailedRequests = new(requests.Total - requests.OK)
		in.record.Active, in.record.Successor = leadersAround(in.r.Log.Events(), in.At(), "")
	}
	in.r.Fault(in.record)
}

// Note records a state change of a fault in the timeline.
func Note(r *conformance.Case, id string, f fault.Fault, state string) {
	r.Log.Append(timeline.Event{Kind: timeline.Fault, Subject: id, Value: state, Detail: f.Kind() + " of " + f.Target()})
}

// Undo returns a function that undoes a fault once. The fault is also undone when the check ends, whatever
// its result.
func Undo(r *conformance.Case, injected fault.Injected) func(context.Context) error {
	undo := fault.Undo(injected)
	r.DeferCleanup(undo)
	return undo
}

// Witness waits for proof that a fault took effect, using the fault's own timeout.
func Witness(ctx context.Context, injected fault.Injected) (fault.Witness, error) {
	return fault.AwaitWitness(ctx, injected)
}
