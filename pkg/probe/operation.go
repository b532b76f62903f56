package probe

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/load"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// RouteService is the route through the Service of the active pod.
const RouteService = "service"

// Operation is one operation of the load, of any kind and on any route.
type Operation struct {
	history.Op
	// Due is the scheduled start time, whether or not the operation could start then.
	Due time.Time
	// Route is RouteService, or the name of a DirectRoute.
	Route string
	// Aux marks an unscheduled operation, which a client uses to learn the outcome of another one.
	Aux bool
}

// Latency returns the time from Due until the operation ended, including any time that it waited to start.
func (o Operation) Latency() time.Duration { return time.Unix(0, o.Return).Sub(o.Due) }

// clocked reports whether outages are computed from the operation: it is on a register, through the
// Service, and on schedule.
func (o Operation) clocked() bool { return !o.Aux && o.registers() }

// registers reports whether Ops returns the operation.
func (o Operation) registers() bool {
	return o.Route == RouteService && (o.Kind == history.Read || o.Kind == history.Write)
}

// event returns the operation as an event of the timeline.
func (o Operation) event() timeline.Event {
	return timeline.Event{
		At: o.Due, Kind: timeline.Operation, Subject: string(o.Kind), Value: o.Pod, OK: o.Outcome == history.OK,
		LatencyMS: float64(o.Latency()) / float64(time.Millisecond), Detail: o.Error,
	}
}

// LoginKind is the kind of the operations of a Login.
const LoginKind = load.LoginKind

// Events returns the scheduled operations of one kind, on any route, as timeline events. Pass them to Outages and
// Measure to evaluate that kind.
func Events(ops []Operation, kind history.Kind) []timeline.Event {
	var events []timeline.Event
	for _, o := range ops {
		if o.Kind == kind && !o.Aux {
			events = append(events, o.event())
		}
	}
	return events
}

// operationOf converts a record and adds shift to each of its timestamps.
func operationOf(r wire.Record, shift time.Duration) Operation {
	o := Operation{Op: r.Op, Due: time.Unix(0, r.Due).Add(shift), Route: r.Route, Aux: r.Aux}
	o.Via = r.Route
	o.Route = cmp.Or(o.Route, RouteService)
	o.Call, o.Return = o.Call+int64(shift), o.Return+int64(shift)
	if o.Expires != 0 {
		o.Expires += int64(shift)
	}
	return o
}

// dueIn returns the operations that were due in [from, to).
func dueIn(ops []Operation, from, to time.Time) []Operation {
	var picked []Operation
	for _, o := range ops {
		if !o.Due.Before(from) && o.Due.Before(to) {
			picked = append(picked, o)
		}
	}
	return picked
}

// registersOf selects the operations that Ops returns.
func registersOf(ops []Operation) []history.Op {
	picked := make([]history.Op, 0, len(ops))
	for _, o := range ops {
		if o.registers() {
			picked = append(picked, o.Op)
		}
	}
	return picked
}

// appendHistory appends operations in their history form.
func appendHistory(to []history.Op, ops []Operation) []history.Op {
	to = slices.Grow(to, len(ops))
	for i := range ops {
		to = append(to, ops[i].Op)
	}
	return to
}
