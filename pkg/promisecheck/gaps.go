package promisecheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// loadMargin is how long there must be load before a fault and after its end.
	loadMargin = 3 * time.Second
	// minFaultSpan is the minimum period examined for a fault, however short the fault was.
	minFaultSpan = time.Second
)

// gaps lists the evidence that the evaluation needs and the run lacks: a witness for each fault, and enough load before,
// during and after it.
func gaps(run Run) []string {
	var out []string
	if len(run.Due) == 0 {
		return []string{"the timeline contains no operations, so there is no evidence of load during the faults"}
	}
	first, last := time.Unix(0, run.Due[0]), time.Unix(0, run.Due[len(run.Due)-1])
	for _, f := range injectedFaultsIn(run.Events) {
		if f.to.Before(first) {
			continue // it ended before the load started; the check that injected it evaluates it
		}
		if f.from.After(last) {
			out = append(out, fmt.Sprintf("%s (%s) was injected after the load had stopped, so no client observed its effect", f.id, f.what))
			continue
		}
		if !f.witnessed {
			out = append(out, fmt.Sprintf("%s (%s) has no witness: nothing confirms that it took effect", f.id, f.what))
		}
		span := timeline.Span{
			Start: timeline.Later(first, f.from.Add(-loadMargin)), Fault: f.from,
			Recovered: f.to, End: timeline.Earlier(last, f.to.Add(loadMargin)),
		}
		if run.Final == nil {
			continue // already reported as a gap, and the rate of the load is unknown
		}
		rate := min(run.Final.Rate, timeline.LowestRate(run.Events, span))
		if err := timeline.CheckTraffic(dueOperations(run.Due, span), span, rate); err != nil {
			out = append(out, fmt.Sprintf("%s: %s", f.id, strings.ReplaceAll(err.Error(), "\n", "; ")))
		}
	}
	return out
}

// dueOperations returns the operations due in a span, all marked as successful: the history covers the failed ones, and an
// earlier fault may only just have ended. A check that attributes an outage to a fault verifies for itself that clients
// were served before it.
func dueOperations(due []int64, span timeline.Span) []timeline.Event {
	begin, _ := slices.BinarySearch(due, span.Start.UnixNano())
	end, _ := slices.BinarySearch(due, span.End.UnixNano())
	ops := make([]timeline.Event, 0, end-begin)
	for _, at := range due[begin:end] {
		ops = append(ops, timeline.Event{At: time.Unix(0, at), Kind: timeline.Operation, OK: true})
	}
	return ops
}

// injectedFault is a fault that was injected.
type injectedFault struct {
	id, what  string // what: kind and target
	from, to  time.Time
	witnessed bool
}

// injectedFaultsIn finds the injected faults, in order of time. A fault without a recorded end lasts until its last event.
func injectedFaultsIn(events []timeline.Event) []injectedFault {
	var faults []injectedFault
	injected := map[string]int{} // position by fault
	begun := map[string]time.Time{}
	for _, e := range events {
		if e.Kind != timeline.Fault {
			continue
		}
		switch e.Value {
		case "injecting":
			begun[e.Subject] = e.At
			delete(injected, e.Subject) // a new fault with the same name
		case "injected":
			from, ok := begun[e.Subject]
			if !ok {
				from = e.At
			}
			injected[e.Subject] = len(faults)
			faults = append(faults, injectedFault{id: e.Subject, what: e.Detail, from: from, to: from.Add(minFaultSpan)})
		}
		if i, ok := injected[e.Subject]; ok {
			faults[i].to = timeline.Later(faults[i].to, e.At)
			faults[i].witnessed = faults[i].witnessed || e.Value == "witnessed"
		}
	}
	return faults
}
