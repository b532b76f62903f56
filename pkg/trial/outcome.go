package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// measure completes the result and the report's entry, and adds the trial's measurements to the report.
func (t *checkTrial) measure(ctx context.Context, o inject.Outcome) {
	r, res, record := t.r, &t.res, &t.record
	var undo time.Time // zero for a fault that ends by itself
	if t.plan.Hold != nil {
		undo = t.steps.Ending
		if t.plan.UndoBegan != nil {
			undo = t.plan.UndoBegan()
		}
	}
	res.Hit = t.steps.Witness.At
	res.Ending, res.Undone = t.steps.Ending, t.steps.Ended
	res.End = o.Span.End
	res.Events, res.Phases = o.Events, o.Phases
	res.Outage = t.held.total(o.Outages, undo)
	machine := r.Traffic.Machine(res.Events, res.At, res.End)
	res.Late, res.Contention = machine.Late, machine.Contention
	res.Apart = r.Traffic.Apart

	recordOutage(record, res.Outage, o.Outages)
	record.Phases = res.Phases
	record.Overload = res.Overload()
	record.DefaultClient = measureDefaultClient(ctx, r, t.n, *res, undo)
	record.Active, record.Successor = inject.LeadersAround(res.Events, res.At, res.Active)
	record.FailedRequests = new(o.Requests.Total - o.Requests.OK)

	add := func(what string, value float64) { r.Measure(Name(r, t.n, what), value) }
	add("outage_ms", math.Round(res.Outage.MS()))
	add("prober_late_ms", float64(res.Late.Milliseconds()))
	add("node_contention_ratio", math.Round(res.Contention*100)/100)
	add("failed_operations_total", float64(*record.FailedRequests))
	add("operations_total", float64(o.Requests.Total))
	for _, a := range r.Traffic.Latencies(o.Span) {
		add(fmt.Sprintf("%s_%s_p99_ms", a.Series.Kind, a.Series.Route), math.Round(a.P99))
	}
	for what, value := range probe.Route(res.Events, r.Target.ActiveService, res.At, res.End).Measurements() {
		add(what, value)
	}
}

// conclude reports a measured trial, and returns its result. faultErr is the error of the witness or of Plan.Hold.
func (t *checkTrial) conclude(ctx context.Context, o inject.Outcome, faultErr error) error {
	r, res := t.r, t.res
	expired := r.Traffic.Expired(res.End)
	slow := onlySlow(res, func(from time.Time) string { return overload(r, from, res.End) })
	t.record.Unjudged = whyInconclusive(errors.Join(expired, o.LoadErr, o.TrafficErr, slow), res, t.plan.Outage, r.Unsure)
	r.Fault(t.entry())
	if slow != nil {
		slow = r.Overloaded("%w", slow)
	}
	trafficErr := InconclusiveIfBusy(r, res.Events, o.Span.Start, res.End, r.ObservationError(o.TrafficErr))
	err := firstFailure(
		r.ObservationError(expired),   // the load's token expired
		faultErr,                      // the fault had no witness, or Plan.Hold returned an error
		t.returnErr,                   // Plan.Return returned an error
		t.recovery(res),               // Vault did not recover
		r.ObservationError(o.LoadErr), // the load stopped
		slow,                          // requests were only slow, on an overloaded machine
		trafficErr,                    // there were too few requests
	)
	if err == nil || o.Witness != nil {
		return err
	}
	res.Outage = provenOutage(res, r.Traffic.RateDuring(o.Span), r.Traffic.Expired)
	return onCluster(r).endedEarly(ctx, err, res, t.plan.Outage)
}

// undoFailed returns the result of a trial whose fault could not be undone. A failure during the fault still counts.
func undoFailed(r *conformance.Case, id string, verdict, err error) error {
	return errors.Join(verdict, r.Inconclusive("cannot undo %s: %w", id, err))
}

// firstFailure returns the first error that fails a check or, failing that, the first error.
func firstFailure(errs ...error) error {
	if i := slices.IndexFunc(errs, conformance.IsFailure); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errs...)
}

// provenOutage returns a lower bound for the outage of a trial whose load may be incomplete. It counts only the
// time that recorded operations cover, up to the expiry of the load's token.
func provenOutage(res Result, rate float64, expired func(by time.Time) error) probe.Window {
	valid := slices.DeleteFunc(slices.Clone(res.Events), func(e timeline.Event) bool {
		return e.Kind != timeline.Operation || expired(e.End()) != nil
	})
	outages := probe.Outages(valid, res.At, res.End)
	for i, w := range outages {
		covered := time.Duration(float64(w.Failed+w.Succeeded) / rate * float64(time.Second))
		outages[i].End = w.Start.Add(min(w.Length(), covered))
		outages[i].Open = false
	}
	return probe.Total(outages)
}

// Name returns the name of a measurement of the n-th trial.
func Name(r *conformance.Case, n int, what string) string {
	if r.Trials == 1 {
		return what
	}
	return fmt.Sprintf("trial%d_%s", n, what)
}

// recordOutage stores the total of a trial's outages in its entry of the report.
func recordOutage(f *report.Fault, total probe.Window, outages []probe.Window) {
	f.OutageMS, f.LowerBound, f.Outages = total.MS(), total.LowerBound(), inject.Intervals(outages)
}
