package tenancy

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// clientTimeout is the tenants' request timeout. A fault can fail operations scheduled up to this long before it.
const clientTimeout = 2 * time.Second

// series holds the tenants' operations of one kind.
type series struct {
	name string // in the report
	what string // for messages
	rate float64
	// independent is true for operations that do not use Vault, which a Vault fault must not affect at all.
	independent bool
	// events may go back to the previous trial.
	events []timeline.Event
	// since is the time from which events is complete, or zero if it always is.
	since time.Time
}

// began returns the time from which a trial's operations are evaluated.
func began(res trial.Result) time.Time { return res.At.Add(-trial.Calm) }

// enough returns an error unless the operations are sufficient evidence: nearly all scheduled ones were recorded, and
// none failed before the fault.
func (s series) enough(res trial.Result) error {
	from := timeline.Later(began(res), s.since) // earlier operations belong to the previous trial
	length := res.End.Sub(from)
	got := probe.Measure(s.events, from, res.End)
	if want := int(s.rate * length.Seconds() * 9 / 10); got.Total < want {
		return fmt.Errorf("%d operations in the %s around the fault, want at least %d", got.Total, trial.Round(length), want)
	}
	if s.independent { // every failure counts, even before the fault
		return nil
	}
	for _, e := range timeline.Between(s.events, began(res), res.At) {
		if !e.OK && e.End().Before(res.At) {
			return fmt.Errorf("an operation scheduled for %s failed before the fault: %s", trial.Clock(e.At), e.Detail)
		}
	}
	return nil
}

// measure adds the n-th trial's measurements to the report, and notes any failures in the timeline.
func (s series) measure(r *conformance.Case, n int, res trial.Result) {
	all := s.figures(res)
	for what, value := range all {
		r.Measure(trial.Name(r, n, s.name+"_"+what), value)
	}
	if failed := all["failed_total"]; failed > 0 {
		r.Note("%s, at %g/s: %.0f of %.0f failed, the first scheduled %.0f ms and the last %.0f ms after %s of %s; the outage measured through the Service was %s",
			s.what, s.rate, failed, all["operations_total"], all["first_failed_ms"], all["last_failed_ms"], res.Kind, res.Target, trial.Round(res.Outage.Length()))
	}
}

// figures returns a trial's measurements, each with its unit at the end of the name. The scheduled times of the first
// and last failure are relative to the injection, like a fault's phases.
func (s series) figures(res trial.Result) map[string]float64 {
	got := probe.Measure(s.events, began(res), res.End)
	all := map[string]float64{
		"operations_total": float64(got.Total), "failed_total": float64(got.Total - got.OK), "slowest_ms": milliseconds(got.Max),
	}
	if !s.independent { // failures of independent operations are not a Vault outage
		all["outage_ms"] = math.Round(probe.Total(probe.Outages(s.prompt(), began(res), res.End)).MS())
	}
	first, last := res.End, began(res)
	for _, e := range timeline.Between(s.events, began(res), res.End) {
		if e.OK {
			continue
		}
		first = timeline.Earlier(first, e.At)
		last = timeline.Later(last, e.At)
	}
	if got.Total > got.OK {
		all["first_failed_ms"], all["last_failed_ms"] = milliseconds(first.Sub(res.At)), milliseconds(last.Sub(res.At))
	}
	return all
}

func milliseconds(d time.Duration) float64 { return float64(d.Round(time.Millisecond).Milliseconds()) }

// evaluate checks a trial's outages. Each must start at one of the moments at which the fault can affect clients, and
// end within that moment's budget.
func (s series) evaluate(r *conformance.Case, res trial.Result, moments []moment) error {
	if s.independent {
		if err := s.untouched(r, res.Events); err != nil {
			return fmt.Errorf("%w (%s of %s was at %s)", err, res.Kind, res.Target, trial.Clock(res.At))
		}
		return nil
	}
	suffered := make([]probe.Window, len(moments))
	var errs []error
	for _, w := range probe.Outages(s.prompt(), began(res), res.End) {
		n := momentOf(moments, w.Start)
		// An overloaded machine causes timeouts at any time, so they do not show that the disruption lasted until then.
		if w.Start.After(moments[n].deadline()) && s.onlyTimeouts(w) {
			timedOut := fmt.Errorf("%d operations timed out at %s, after %s", w.Failed, trial.Clock(w.Start), res.ID)
			err := trial.InconclusiveIfBusy(r, res.Events, w.Start, w.End, timedOut)
			if !conformance.IsFailure(err) {
				errs = append(errs, err)
				continue
			}
		}
		suffered[n] = joined(suffered[n], w)
	}
	for n, m := range moments {
		one := res
		one.Outage = suffered[n]
		// An outage that starts this late means that the disruption was not over, so measure from the moment itself.
		if one.Outage.Start.After(m.deadline()) {
			one.Outage.Start = m.at
		}
		if err := trial.HeldToBudget(r, []trial.Result{one}, m.budget); err != nil {
			errs = append(errs, fmt.Errorf("want failures only within %s of %s at %s: %w", m.budget, m.what, trial.Clock(m.at), err))
		}
	}
	return trial.JoinErrors(errs)
}

// onlyTimeouts reports whether an outage ended, and none of its operations failed before the client's timeout.
func (s series) onlyTimeouts(w probe.Window) bool {
	return !w.Open && !slices.ContainsFunc(timeline.Between(s.events, w.Start, w.End), func(e timeline.Event) bool {
		return !e.OK && e.End().Sub(e.At) < clientTimeout
	})
}

// prompt returns the operations except those that succeeded late. These are not failures, because a busy machine
// causes them without any fault, but they do not show that an outage has ended either.
func (s series) prompt() []timeline.Event {
	return slices.DeleteFunc(slices.Clone(s.events), func(e timeline.Event) bool {
		return e.OK && e.End().Sub(e.At) >= probe.Patience
	})
}

// joined merges two outages, of which the first may be empty. The gap between them is too short to count as recovery.
func joined(a, b probe.Window) probe.Window {
	if a.Start.IsZero() {
		return b
	}
	a.End, a.Open = b.End, b.Open
	a.Failed, a.Succeeded = a.Failed+b.Failed, a.Succeeded+b.Succeeded
	return a
}

// untouched checks operations that do not depend on Vault's state. machine is the timeline with the machine's load: a
// stalled machine causes timeouts even if the credentials are valid.
func (s series) untouched(r *conformance.Case, machine []timeline.Event) error {
	var late error
	for _, e := range s.events {
		if e.OK {
			continue
		}
		err := fmt.Errorf("an operation scheduled for %s failed at %s: %s; want no failures, because the credentials outlive a Vault outage",
			trial.Clock(e.At), trial.Clock(e.End()), e.Detail)
		if strings.Contains(e.Detail, context.DeadlineExceeded.Error()) {
			err = trial.InconclusiveIfBusy(r, machine, e.At, e.End(), err)
		}
		if conformance.IsFailure(err) {
			return err
		}
		late = err
	}
	return late
}
