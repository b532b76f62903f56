package probe

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const (
	// Patience is the longest latency at which the service still counts as available. A stall in which every
	// operation succeeds after 1.9 s is an outage for users.
	Patience = time.Second
	// Calm is how long no operation may fail before an outage counts as over. A success among failures does not
	// end it.
	Calm = time.Second
	// maxServiceTime is the longest time that counts as processing an operation. Any latency beyond it may have been
	// spent waiting for the service to recover.
	maxServiceTime = 20 * time.Millisecond
	// before is the length of the period before a span from which the typical service time is measured.
	before = 10 * time.Second
)

// Window is an outage. It lasts from when the first failed operation was due until the service began to process the
// first good one.
type Window struct {
	Start, End time.Time
	// Open is set if the outage had not ended when the span did; End then is
	// the end of the span, and the outage is at least that long.
	Open bool
	// Failed counts the operations due in the window that failed or took longer than Patience. Succeeded counts the
	// others.
	Failed, Succeeded int
	// Slow counts those of Failed that succeeded, but too late.
	Slow int
	// FirstError is the error of the first failed operation.
	FirstError string
	// Served is the time between the outages that [Total] combined. It is not part of the length.
	Served time.Duration
	// CutShort is set if clients were still not served when the fault was undone.
	CutShort bool
}

// LowerBound reports whether the outage would have been longer if the fault or the measurement had continued.
func (w Window) LowerBound() bool { return w.Open || w.CutShort }

// Length is how long the outage lasted.
func (w Window) Length() time.Duration { return w.End.Sub(w.Start) - w.Served }

// MS is the length in milliseconds, 0 for no outage.
func (w Window) MS() float64 { return float64(w.Length()) / float64(time.Millisecond) }

// Describe states what the clients observed. Like a report's table, it does not count a slow operation as failed.
func (w Window) Describe() string {
	text := fmt.Sprintf("%d operations failed", w.Failed-w.Slow)
	if w.Slow > 0 {
		text += fmt.Sprintf(" and %d more took over %s", w.Slow, Patience)
	}
	return text + ", first error: " + w.FirstError
}

// operation is a parsed operation event.
type operation struct {
	due, end time.Time
	good     bool
	event    timeline.Event
}

func (o operation) latency() time.Duration { return o.end.Sub(o.due) }

// typicalServiceTime returns the median latency of the good operations due shortly before at, capped at
// maxServiceTime. It returns 0 if there were none.
func typicalServiceTime(events []timeline.Event, at time.Time) time.Duration {
	var latencies []time.Duration
	for _, op := range operationsIn(events, at.Add(-before), at) {
		if op.good {
			latencies = append(latencies, op.latency())
		}
	}
	if len(latencies) == 0 {
		return 0
	}
	slices.Sort(latencies)
	return min(rank(latencies, 0.5), maxServiceTime)
}

// operationsIn returns the operations due in [from, to), sorted by due time.
func operationsIn(events []timeline.Event, from, to time.Time) []operation {
	var ops []operation
	for _, e := range events {
		if e.Kind != timeline.Operation || e.At.Before(from) || !e.At.Before(to) {
			continue
		}
		op := operation{due: e.At, end: e.End(), event: e}
		op.good = e.OK && op.latency() < Patience
		ops = append(ops, op)
	}
	slices.SortStableFunc(ops, func(a, b operation) int { return a.due.Compare(b.due) })
	return ops
}

// Outages finds the outages among the operations due in a span.
//
// An operation is good if it succeeded within Patience of when it was due, and bad otherwise. An outage starts when
// the first bad operation was due. It ends when the service began to process the first later good operation after
// which no bad operation was due for Calm. It therefore covers all failures that are less than Calm apart, and
// successes among them do not shorten it.
//
// The due time of a good operation does not show that the service was available, because the operation may have been
// stuck. The end is therefore the time of its response minus the typical service time before the span (at most 20 ms).
func Outages(events []timeline.Event, from, to time.Time) []Window {
	ops, usual := operationsIn(events, from, to), typicalServiceTime(events, from)
	var bad []time.Time
	for _, op := range ops {
		if !op.good {
			bad = append(bad, op.due)
		}
	}
	var windows []Window
	for i := 0; i < len(bad); {
		w := Window{Start: bad[i], End: to, Open: true}
		if end, ok := recovery(ops, bad, bad[i], usual); ok && !end.After(to) {
			w.End, w.Open = end, false
		}
		for _, op := range ops {
			switch {
			case op.due.Before(w.Start) || op.due.After(w.End):
			case op.good:
				w.Succeeded++
			default:
				if w.Failed == 0 {
					w.FirstError = describe(op)
				}
				w.Failed++
				if op.event.OK {
					w.Slow++
				}
			}
		}
		windows = append(windows, w)
		if w.Open {
			break
		}
		for i < len(bad) && !bad[i].After(w.End) {
			i++
		}
	}
	return windows
}

// recovery returns when the service began to process the first good operation due since start after which no bad
// operation was due for Calm. usual is the typical service time.
func recovery(ops []operation, bad []time.Time, start time.Time, usual time.Duration) (time.Time, bool) {
	var back []time.Time
	for _, op := range ops {
		if op.good && op.due.After(start) {
			back = append(back, op.end.Add(-min(op.latency(), usual)))
		}
	}
	slices.SortFunc(back, time.Time.Compare)
	for _, at := range back {
		next, _ := slices.BinarySearchFunc(bad, at, time.Time.Compare)
		if next == len(bad) || bad[next].Sub(at) >= Calm {
			return at, true
		}
	}
	return time.Time{}, false
}

func describe(op operation) string {
	if op.event.OK {
		return fmt.Sprintf("%s took %.0f ms", op.event.Subject, op.event.LatencyMS)
	}
	return op.event.Subject + ": " + op.event.Detail
}

// Outage returns the Longest of the Outages in a span.
func Outage(events []timeline.Event, from, to time.Time) Window {
	return Longest(Outages(events, from, to))
}

// Total combines outages, which must be in time order, into one whose Length is the sum of theirs.
func Total(windows []Window) Window {
	var sum Window
	for _, w := range windows {
		switch {
		case w == Window{}:
		case sum == Window{}:
			sum = w
		default:
			sum.Served += w.Start.Sub(sum.End) + w.Served
			sum.End, sum.Open, sum.CutShort = w.End, w.Open, sum.CutShort || w.CutShort
			sum.Failed, sum.Slow, sum.Succeeded = sum.Failed+w.Failed, sum.Slow+w.Slow, sum.Succeeded+w.Succeeded
		}
	}
	return sum
}

// Longest returns the longest outage, the earliest one in a tie, or the zero Window if there is none. An open outage
// counts as the longest, because its final length is unknown.
func Longest(windows []Window) Window {
	var longest Window
	for _, w := range windows {
		if w.Open {
			return w
		}
		if w.Length() > longest.Length() {
			longest = w
		}
	}
	return longest
}

// NoResponse is the detail of a leader or seal event whose status request timed out.
const NoResponse = wire.NoResponse

// TimedOut reports whether an operation failed because no pod responded in time, as opposed to an error response or a
// refused connection.
func TimedOut(e timeline.Event) bool {
	return !e.OK && e.Value == "" && strings.Contains(e.Detail, "timeout")
}

// Availability summarizes the operations due in a span.
type Availability struct {
	Total, OK int
	// Ratio is OK out of Total, 0 to 1; 0 when there was no operation.
	Ratio float64
	// P50, P99 and Max are latencies of the successful operations, measured from when each was due; 0 if there were
	// none.
	P50, P99, Max time.Duration
	// Answers counts successes by responding pod; the key is "" if the pod is unknown.
	Answers map[string]int
	// Errors counts failures by their text.
	Errors map[string]int
}

// Measure summarizes the operations due in [from, to).
func Measure(events []timeline.Event, from, to time.Time) Availability {
	a := Availability{Answers: map[string]int{}, Errors: map[string]int{}}
	var latencies []time.Duration
	for _, op := range operationsIn(events, from, to) {
		a.Total++
		if !op.event.OK {
			a.Errors[op.event.Detail]++
			continue
		}
		a.OK++
		a.Answers[op.event.Value]++
		latencies = append(latencies, op.latency())
	}
	if a.Total > 0 {
		a.Ratio = float64(a.OK) / float64(a.Total)
	}
	if len(latencies) > 0 {
		slices.SortFunc(latencies, cmp.Compare[time.Duration])
		a.P50, a.P99, a.Max = rank(latencies, 0.50), rank(latencies, 0.99), latencies[len(latencies)-1]
	}
	return a
}

// rank returns the q-quantile of sorted, by the nearest-rank method.
func rank(sorted []time.Duration, q float64) time.Duration {
	return sorted[max(0, int(math.Ceil(q*float64(len(sorted))))-1)]
}

// FirstFailures divides the first n failed operations by how they failed.
func FirstFailures(events []timeline.Event, n int) (f report.Failures) {
	for _, e := range events {
		switch {
		case e.Kind != timeline.Operation, e.OK, f.Responses+f.Timeouts+f.Connections == n:
		case e.Value != "", strings.HasPrefix(e.Detail, wire.StatusPrefix):
			f.Responses++
		case strings.Contains(e.Detail, wire.TimeoutMark):
			f.Timeouts++
		default:
			f.Connections++
		}
	}
	return f
}
