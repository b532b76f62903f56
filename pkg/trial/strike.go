package trial

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Injection is an injected fault that a check observes in its own way, without a full trial. It appears in the
// timeline and the report like any other fault.
type Injection struct {
	r      *conformance.Case
	fault  fault.Fault
	hit    fault.Injected
	undo   func(context.Context) error
	record report.Fault
}

// Inject injects the n-th fault of a check. The fault is undone however the check ends. The check should
// return the error as its result.
func Inject(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*Injection, error) {
	if err := checkDataSafety(ctx, r, f); err != nil {
		return nil, err
	}
	b := &Injection{r: r, fault: f, record: report.Fault{
		ID: r.FaultID(r.Check.ID, n), Check: r.Check.ID, Kind: f.Kind(), Target: f.Target(), InjectedAt: time.Now(),
	}}
	b.note("injecting")
	hit, err := f.Inject(ctx)
	if err != nil {
		return nil, notInjected(ctx, r, b.record, b.note, err)
	}
	b.note("injected")
	b.hit = hit
	var cleanup func(context.Context) error
	b.undo, cleanup = undoFuncs(r, b.record.ID, hit)
	r.DeferCleanup(cleanup)
	return b, nil
}

func (b *Injection) note(state string) { Note(b.r, b.record.ID, b.fault, state) }

// At is when the fault was injected.
func (b *Injection) At() time.Time { return b.record.InjectedAt }

// Witness waits for proof that the fault took effect. The check should return the error as its result.
func (b *Injection) Witness(ctx context.Context) error {
	witness, err := Witness(ctx, b.hit)
	if err != nil {
		b.note("no-witness")
		return timedOutSince(ctx, b.r, b.At(), err)
	}
	b.note("witnessed")
	b.record.Witness, b.record.WitnessedAt = witness.Evidence, witness.At
	return nil
}

// Undo undoes the fault. The check should return the error as its result.
func (b *Injection) Undo(ctx context.Context) error {
	if err := b.undo(ctx); err != nil {
		return b.r.Inconclusive("cannot undo %s: %w", b.record.ID, err)
	}
	b.Over()
	return nil
}

// Over records that the fault has ended, because it was undone or replaced by the next one.
func (b *Injection) Over() {
	b.note("recovered")
	b.record.RecoveredAt = time.Now()
}

// Report adds the fault to the report, with the outage if load is running. Defer it once the fault is
// injected.
func (b *Injection) Report(ctx context.Context) {
	if !b.record.RecoveredAt.IsZero() {
		defer func() { noteDisruptionEnd(b.r, b.record.ID, time.Now()) }()
	}
	// The verdict on the run needs some load after every fault, also after the last one.
	if b.r.Traffic != nil && FlowUntil(ctx, b.r, b.record.RecoveredAt.Add(probe.Calm)) == nil && CaughtUp(ctx, b.r) == nil {
		outage := probe.Outage(b.r.Log.Events(), b.At(), time.Now())
		if outage.Failed > 0 && b.r.Traffic.Sync(ctx) == nil { // the outage may continue
			outage = probe.Outage(b.r.Log.Events(), b.At(), time.Now())
		}
		b.record.OutageMS = outage.MS()
	}
	b.r.Fault(b.record)
}
