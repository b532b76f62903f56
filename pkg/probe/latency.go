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

// Quantiles are the latencies of the successful operations in milliseconds, measured from when each was due. They
// are all 0 if no operation succeeded.
type Quantiles struct {
	// Count is the number of successful operations, Failed the number of the others.
	Count, Failed int64
	// P50 is the median latency, P90 the 90th percentile, and so on.
	P50, P90, P99, P999, Max float64
}

// Latency measures every series of the operations that were due in [from, to). Unscheduled operations are excluded,
// because no client waited for them.
func Latency(ops []Operation, from, to time.Time) map[Series]Quantiles {
	type tally struct {
		took   *hdrhistogram.Histogram
		failed int64
	}
	tallies := map[Series]*tally{}
	for _, o := range ops {
		if o.Aux || o.Due.Before(from) || !o.Due.Before(to) {
			continue
		}
		series := Series{o.Kind, o.Route}
		t := tallies[series]
		if t == nil {
			t = &tally{took: hdrhistogram.New(shortest, longest, digits)}
			tallies[series] = t
		}
		if o.Outcome != history.OK {
			t.failed++
			continue
		}
		// Clamp the value to the histogram's range.
		_ = t.took.RecordValue(min(max(o.Latency().Microseconds(), shortest), longest))
	}
	measured := map[Series]Quantiles{}
	for series, t := range tallies {
		measured[series] = quantiles(t.took, t.failed)
	}
	return measured
}

func quantiles(took *hdrhistogram.Histogram, failed int64) Quantiles {
	q := Quantiles{Count: took.TotalCount(), Failed: failed}
	if q.Count == 0 {
		return q
	}
	ms := func(microseconds int64) float64 { return float64(microseconds) / 1000 }
	at := took.ValueAtPercentiles([]float64{50, 90, 99, 99.9})
	q.P50, q.P90, q.P99, q.P999, q.Max = ms(at[50]), ms(at[90]), ms(at[99]), ms(at[99.9]), ms(took.Max())
	return q
}

// Around holds the latencies of a series before, during and after a fault.
type Around struct {
	Series                Series
	Before, During, After Quantiles
}

// Latencies measures every series before, during and after a fault, sorted by route and kind.
func Latencies(ops []Operation, span timeline.Span) []Around {
	before := Latency(ops, span.Start, span.Fault)
	during := Latency(ops, span.Fault, span.Recovered)
	after := Latency(ops, span.Recovered, span.End)
	seen := map[Series]bool{}
	var all []Around
	for _, part := range []map[Series]Quantiles{before, during, after} {
		for series := range part {
			if !seen[series] {
				seen[series] = true
				all = append(all, Around{series, before[series], during[series], after[series]})
			}
		}
	}
	slices.SortFunc(all, func(a, b Around) int {
		return cmp.Or(cmp.Compare(a.Series.Route, b.Series.Route), cmp.Compare(a.Series.Kind, b.Series.Kind))
	})
	return all
}
