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
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Run injects a fault once, with load before, during and after it, and records it in the report. It waits
// for an overloaded machine before the injection. It returns an error, which the check should return as its
// result, if there was no witness, too little traffic or no recovery.
func Run(ctx context.Context, r *conformance.Case, n int, p Plan) (Result, error) {
	timeout := admissionTimeout + WholeTimeout + faultTime + overtime(p.Outage+r.Unsure) + p.recoveryTimeout() + routingTimeout
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t := onCluster(r)
	p.Hold, p.Return = t.keepingFailure(ctx, p.Hold), t.keepingFailure(ctx, p.Return)
	check := cmp.Or(p.Check, r.Check.ID)
	res := Result{ID: r.FaultID(check, n), Vault: TraitsOf(ctx, r)}
	// Other errors are ignored here, because the pod states report them more clearly.
	if _, err := r.Target.Unsealer(ctx); errors.Is(err, target.ErrNoUnsealer) {
		return res, r.Skip("a fault could leave Vault sealed: %v", err)
	}
	if err := r.Traffic.Expired(time.Now()); err != nil {
		return res, r.ObservationError(err)
	}
	r.By("%s: waiting until Vault is healthy and serves the load", res.ID)
	chosen, span, err := p.ready(ctx, r, &res)
	if err != nil {
		return res, err
	}
	in, err := start(ctx, r, chosen, report.Fault{ID: res.ID, Check: check, BudgetMS: float64(p.Outage.Milliseconds())})
	if err != nil {
		return res, err
	}
	record := &in.record
	span.Fault, res.At = in.At(), in.At()
	hit := ActiveFault{Trial: n, At: res.At, Active: res.Active}
	record.Standby = res.Standby
	if p.Outage > 0 {
		record.Limits = r.Limits(max(r.Trials, n))
	}
	held := holdOnCluster(r, p.Outage)
	if p.Hold != nil && p.Outage > 0 {
		p.Hold = held.after(p.Hold)
	}
	verdict, err := in.hold(ctx, p.Hold, hit)
	if err != nil {
		record.Unjudged = "the fault could not be undone"
		r.Fault(*record)
		return res, undoFailed(r, res.ID, verdict, err)
	}
	var undo time.Time // zero for a fault that ends by itself
	if p.Hold != nil {
		if undo = record.EndingAt; p.UndoBegan != nil {
			undo = p.UndoBegan()
		}
		in.Over()
	}
	r.By("%s: waiting for Vault to recover", res.ID)
	seen := p.watchReturn(ctx, hit)
	left, healthErr := r.WaitHealthy(ctx, p.recoveryTimeout())
	span.Recovered = time.Now()
	recovery := t.recoveryResult(ctx, p, left, healthErr)
	returnErr := seen()
	if p.Hold == nil && healthErr == nil {
		in.note("recovered")
		record.RecoveredAt = span.Recovered
	}
	flow := func(d time.Duration) error { return r.Traffic.Flow(ctx, d) }
	flowErr := flow(minBaseline)
	if healthErr == nil && flowErr == nil { // the recovery must last
		left, healthErr = r.WaitHealthy(ctx, p.recoveryTimeout())
		recovery = t.recoveryResult(ctx, p, left, healthErr)
		awaitRouting(ctx, r)
	}
	r.By("%s: measuring the outage", res.ID)
	flowErr = errors.Join(flowErr, probe.Settle(func() (open bool, err error) {
		span.End = time.Now()
		err = caughtUp(ctx, r, span)
		res.Events = r.Log.Since(span.Start)
		res.Outage = held.total(probe.Outages(res.Events, span.Fault, span.End), undo)
		return res.Outage.Open, err
	}, flow))

	noteDisruptionEnd(r, res.ID, span.End)
	res.Hit, res.Ending, res.Undone, res.End = record.WitnessedAt, record.EndingAt, record.RecoveredAt, span.End
	machine := r.Traffic.Machine(res.Events, span.Fault, span.End)
	res.Late, res.Contention, res.Apart = machine.Late, machine.Contention, r.Traffic.Apart
	res.Phases = probe.Phases(res.Events, probe.Hit{At: res.At, Until: span.End, Active: res.Active, Service: r.Target.ActiveService})
	// Too little traffic could miss an outage.
	trafficErr := probe.CheckTraffic(res.Events, span, r.Traffic.RateDuring(span))
	record.OutageMS, record.Phases, record.Overload = res.Outage.MS(), res.Phases, res.Overload()
	record.LowerBound, record.DefaultClient = res.Outage.LowerBound(), measureDefaultClient(ctx, r, n, res, undo)
	record.Active, record.Successor = leadersAround(res.Events, res.At, res.Active)
	expired := r.Traffic.Expired(span.End)
	slowErr := onlySlow(res, func(from time.Time) string { return Overload(r, from, span.End) })
	record.Unjudged = unjudged(errors.Join(expired, flowErr, trafficErr, slowErr), res, p.Outage, r.Unsure)
	requests := probe.Measure(res.Events, span.Fault, span.End)
	record.FailedRequests = new(requests.Total - requests.OK)
	r.Fault(*record)
	measure(r, n, res, requests)
	for _, a := range r.Traffic.Latencies(span) {
		if a.During.Count > 0 {
			r.Measure(Name(r, n, fmt.Sprintf("%s_%s_p99_ms", a.Series.Kind, a.Series.Route)), math.Round(a.During.P99))
		}
	}
	for what, value := range probe.Route(res.Events, r.Target.ActiveService, res.At, res.End).Measurements() {
		r.Measure(Name(r, n, what), value)
	}
	if slowErr != nil {
		slowErr = r.Overloaded("%w", slowErr)
	}
	err = firstFailure(r.ObservationError(expired), verdict, returnErr, recovery(res), r.ObservationError(flowErr), slowErr, InconclusiveIfBusy(r, res.Events, span.Start, span.End, r.ObservationError(trafficErr)))
	if err == nil || !record.Witnessed() {
		return res, err
	}
	proven := res
	proven.Outage = provenOutage(res, r.Traffic.RateDuring(span), r.Traffic.Expired)
	return res, orOverrun(r, err, []Result{proven}, p.Outage)
}

// undoFailed returns the result of a trial whose fault could not be undone. A failure during the fault still counts.
func undoFailed(r *conformance.Case, id string, verdict, err error) error {
	stuck := r.Inconclusive("cannot undo %s: %w", id, err)
	if conformance.IsFailure(verdict) {
		return JoinErrors([]error{verdict, stuck})
	}
	return stuck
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
		outages[i].End, outages[i].Open = w.Start.Add(min(w.Length(), covered)), false
	}
	return probe.Total(outages)
}

// measure adds a trial's measurements to the report.
func measure(r *conformance.Case, n int, res Result, a probe.Availability) {
	name := func(what string) string { return Name(r, n, what) }
	r.Measure(name("outage_ms"), math.Round(res.Outage.MS()))
	r.Measure(name("prober_late_ms"), float64(res.Late.Milliseconds()))
	r.Measure(name("node_contention_ratio"), math.Round(res.Contention*100)/100)
	r.Measure(name("failed_operations_total"), float64(a.Total-a.OK))
	r.Measure(name("operations_total"), float64(a.Total))
}

// Name returns the name of a measurement of the n-th trial.
func Name(r *conformance.Case, n int, what string) string {
	if r.Trials == 1 {
		return what
	}
	return fmt.Sprintf("trial%d_%s", n, what)
}
