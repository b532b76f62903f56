package probe

import (
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// interval contains the instant at which an action took effect.
type interval struct{ before, after time.Time }

// bracket runs an action between two timestamps, widened by the error of the prober's clock.
func bracket(p *Prober, action func()) interval {
	slack := max(p.ClockError(), acceptableUncertainty)
	before := time.Now().Add(-slack)
	action()
	return interval{before, time.Now().Add(slack)}
}

// outageOf returns the outage that contains a fault. A stall of the machine can cause others.
func outageOf(events []timeline.Event, fault interval) (Window, bool) {
	outages := Outages(events, time.Time{}, time.Now())
	i := slices.IndexFunc(outages, func(w Window) bool { return w.End.After(fault.after) })
	if i < 0 {
		return Window{}, false
	}
	return outages[i], true
}

// withoutDelaysAfter returns the events with every success after a repair answered within Patience. Only a slow machine
// delays those, and the outage would otherwise last until the machine catches up.
func withoutDelaysAfter(repair interval, events []timeline.Event) []timeline.Event {
	events = slices.Clone(events)
	for i, e := range events {
		if e.Kind == timeline.Operation && e.OK && e.At.After(repair.after) {
			events[i].LatencyMS = min(e.LatencyMS, float64(Patience.Milliseconds()-1))
		}
	}
	return events
}

// recovered reports whether the outage of a fault has ended, and more than n operations have succeeded since.
func recovered(events []timeline.Event, fault, repair interval, n int) bool {
	events = withoutDelaysAfter(repair, events)
	w, found := outageOf(events, fault)
	return found && !w.Open && Measure(events, w.End, time.Now()).OK > n
}

// checkOutage returns the outage of a fault, and checks that it lasts from the fault to the repair.
// The bounds follow from recorded times, so they are tight on a fast machine and hold on a slow one.
func checkOutage(t *testing.T, events []timeline.Event, fault, repair interval) Window {
	t.Helper()
	events = withoutDelaysAfter(repair, events)
	w, found := outageOf(events, fault)
	if !found {
		t.Fatal("the fault caused no outage")
	}
	earliest := fault.after // when the first operation that was interrupted or slow was due
	var back time.Time      // when the first operation ended that was due after the last bad one
	for _, op := range operationsIn(events, time.Time{}, time.Now()) {
		if (!op.good || !op.end.Before(fault.before)) && op.due.Before(earliest) {
			earliest = op.due
		}
		if !op.good {
			back = time.Time{}
		} else if back.IsZero() {
			back = op.end
		}
	}
	// The schedule does not depend on the machine: several operations are due in 100 ms.
	if latest := fault.after.Add(100 * time.Millisecond); w.Start.Before(earliest) || w.Start.After(latest) {
		t.Errorf("the outage starts at %s, want between %s and %s", w.Start, earliest, latest)
	}
	if w.End.Before(repair.before.Add(-maxServiceTime)) {
		t.Errorf("the outage ends at %s, before the repair at %s", w.End, repair.before)
	}
	if !back.IsZero() && w.End.After(back) {
		t.Errorf("the outage ends at %s, but every operation was good from %s", w.End, back)
	}
	return w
}
