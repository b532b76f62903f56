package probe

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// The histogram covers one microsecond up to more than any client timeout, with three significant digits.
const (
	shortest = int64(1)
	longest  = int64(time.Minute / time.Microsecond)
	digits   = 3
)

// Series identifies a group of operations that is measured separately.
type Series struct {
	Kind  history.Kind
	Route string
}

// String returns the kind and the route, such as "write through service".
func (s Series) String() string { return fmt.Sprintf("%s through %s", s.Kind, s.Route) }

// Around is the latency of a series from a fault until the recovery.
type Around struct {
	Series Series
	// P99 is the 99th percentile of the successful operations in milliseconds, measured from when each was due.
	P99 float64
}

// Latencies measures every series in which an operation that was due during a fault succeeded, sorted by route and
// kind. Unscheduled operations are excluded, because no client waited for them.
func Latencies(ops []Operation, span timeline.Span) []Around {
	took := map[Series]*hdrhistogram.Histogram{}
	for _, o := range dueIn(ops, span.Fault, span.Recovered) {
		if o.Aux || o.Outcome != history.OK {
			continue
		}
		series := Series{o.Kind, o.Route}
		if took[series] == nil {
			took[series] = hdrhistogram.New(shortest, longest, digits)
		}
		// Clamp the value to the histogram's range.
		_ = took[series].RecordValue(min(max(o.Latency().Microseconds(), shortest), longest))
	}
	var all []Around
	for series, microseconds := range took {
		all = append(all, Around{series, float64(microseconds.ValueAtPercentiles([]float64{99})[99]) / 1000})
	}
	slices.SortFunc(all, func(a, b Around) int {
		return cmp.Or(cmp.Compare(a.Series.Route, b.Series.Route), cmp.Compare(a.Series.Kind, b.Series.Kind))
	})
	return all
}
