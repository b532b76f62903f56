package probe

import (
	"cmp"
	"slices"
	"sync"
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

// completed holds the operations of a load that have ended, in the suite's time. It is safe for concurrent use.
type completed struct {
	mu  sync.Mutex
	ops []Operation
}

func (c *completed) add(o Operation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ops = append(c.ops, o)
}

// Operations returns all completed operations, of every kind and on every route.
func (c *completed) Operations() []Operation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.ops)
}

// Between returns the operations that were due in [from, to). A long run has too many to copy them all for each fault.
func (c *completed) Between(from, to time.Time) []Operation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return dueIn(c.ops, from, to)
}

// Ops returns the completed register operations through the Service, including unscheduled reads.
func (c *completed) Ops() []history.Op {
	c.mu.Lock()
	defer c.mu.Unlock()
	picked := make([]history.Op, 0, len(c.ops))
	for _, o := range c.ops {
		if o.registers() {
			picked = append(picked, o.Op)
		}
	}
	return picked
}

// AppendHistory appends the completed operations to ops. A long run has too many to copy them twice.
func (c *completed) AppendHistory(ops []history.Op) []history.Op {
	c.mu.Lock()
	defer c.mu.Unlock()
	ops = slices.Grow(ops, len(c.ops))
	for i := range c.ops {
		ops = append(ops, c.ops[i].Op)
	}
	return ops
}
