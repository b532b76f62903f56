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
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// waits is how long tenants wait for an answer: what was due so long before a fault may have
// failed because of it.
const waits = 2 * time.Second

// series is what tenants saw of one kind of operation.
type series struct {
	name string // in the report
	what string // for messages
	rate float64
	// spared is set where Vault is not asked: a fault of Vault must not be noticed at all.
	spared bool
	// events may reach back to before the trial, to the one before it.
	events []timeline.Event
	// since is from when on events are complete; zero if they always are.
	since time.Time
}

// began is from when on a trial's operations are looked at.
func began(res trial.Result) time.Time { return res.At.Add(-trial.Calm) }

// enough reports whether the operations can tell of the fault: nearly all that were to be are
// there, and none had failed before it.
func (s series) enough(res trial.Result) error {
	from := later(began(res), s.since) // what was before that went to the trial before
	length := res.End.Sub(from)
	got := probe.Measure(s.events, from, res.End)
	if want := int(s.rate * length.Seconds() * 9 / 10); got.Total < want {
		return fmt.Errorf("%d operations in the %s around the fault, want at least %d", got.Total, trial.Round(length), want)
	}
	if s.spared { // whatever fails there is judged
		return nil
	}
	for _, e := range timeline.Between(s.events, began(res), res.At) {
		if !e.OK && e.End().Before(res.At) {
			return fmt.Errorf("an operation scheduled for %s failed before the fault: %s", trial.Clock(e.At), e.Detail)
		}
	}
	return nil
}

// measure puts into the report how the operations of the n-th trial went, and says in the
// timeline when they failed.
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

// figures are the numbers of a trial, the unit at the end of each name. When the first and
// the last that failed were due is told from the injection on, as the phases of a fault are.
func (s series) figures(res trial.Result) map[string]float64 {
	got := probe.Measure(s.events, began(res), res.End)
	all := map[string]float64{
		"operations_total": float64(got.Total), "failed_total": float64(got.Total - got.OK), "slowest_ms": milliseconds(got.Max),
	}
	if !s.spared { // what fails there is no outage of Vault
		all["outage_ms"] = math.Round(probe.Outage(s.prompt(), began(res), res.End).MS())
	}
	first, last := res.End, began(res)
	for _, e := range timeline.Between(s.events, began(res), res.End) {
		if e.OK {
			continue
		}
		if e.At.Before(first) {
			first = e.At
		}
		if e.At.After(last) {
			last = e.At
		}
	}
	if got.Total > got.OK {
		all["first_failed_ms"], all["last_failed_ms"] = milliseconds(first.Sub(res.At)), milliseconds(last.Sub(res.At))
	}
	return all
}

func milliseconds(d time.Duration) float64 { return float64(d.Round(time.Millisecond).Milliseconds()) }

// judge judges the outages of a trial: each begins at one of the moments in which the fault
// can make clients suffer, and all that do are over within that moment's budget.
func (s series) judge(r *conformance.Case, res trial.Result, moments []moment) error {
	if s.spared {
		if err := s.untouched(r, res.Events); err != nil {
			return fmt.Errorf("%w (%s of %s was at %s)", err, res.Kind, res.Target, trial.Clock(res.At))
		}
		return nil
	}
	suffered := make([]probe.Window, len(moments))
	for _, w := range probe.Outages(s.prompt(), began(res), res.End) {
		n := momentOf(moments, w.Start)
		suffered[n] = joined(suffered[n], w)
	}
	var errs []error
	for n, m := range moments {
		one := res
		one.Outage = suffered[n]
		// What begins later than that cannot come from the moment alone: it is not over yet.
		if one.Outage.Start.After(m.until.Add(m.budget)) {
			one.Outage.Start = m.at
		}
		if err := trial.HeldToBudget(r, []trial.Result{one}, m.budget); err != nil {
			errs = append(errs, fmt.Errorf("want failures only within %s of %s at %s: %w", m.budget, m.what, trial.Clock(m.at), err))
		}
	}
	return trial.Weigh(errs)
}

// prompt are the operations without those that succeeded late: they are no failure, for a busy
// machine has them without any fault, and do not show that an outage is over.
func (s series) prompt() []timeline.Event {
	return slices.DeleteFunc(slices.Clone(s.events), func(e timeline.Event) bool {
		return e.OK && e.End().Sub(e.At) >= probe.Patience
	})
}

// joined is one outage of two, the first of which may be none: what is good in between is too
// short a time to call it over.
func joined(a, b probe.Window) probe.Window {
	if a.Start.IsZero() {
		return b
	}
	a.End, a.Open = b.End, b.Open
	a.Failed, a.Succeeded = a.Failed+b.Failed, a.Succeeded+b.Succeeded
	return a
}

// untouched judges operations that have nothing to do with Vault's state. machine is the
// timeline that tells how busy the machine was: one that stands still answers nobody in time,
// whatever the credentials are worth.
func (s series) untouched(r *conformance.Case, machine []timeline.Event) error {
	var late error
	for _, e := range s.events {
		if e.OK {
			continue
		}
		err := fmt.Errorf("an operation scheduled for %s failed at %s: %s; want no failures, because the credentials outlive a Vault outage",
			trial.Clock(e.At), trial.Clock(e.End()), e.Detail)
		if strings.Contains(e.Detail, context.DeadlineExceeded.Error()) {
			err = trial.Crowded(r, machine, e.At, e.End(), err)
		}
		if conformance.Broken(err) {
			return err
		}
		late = err
	}
	return late
}
