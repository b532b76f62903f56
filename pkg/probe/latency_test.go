package probe

import (
	"math"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// took returns an operation with the given due time and latency, in ms.
func took(due, ms float64, change func(*Operation)) Operation {
	o := Operation{Due: at(due), Route: RouteService}
	o.Kind, o.Key, o.Outcome = history.Read, "k", history.OK
	o.Call, o.Return = at(due+ms-1).UnixNano(), at(due+ms).UnixNano() // it was sent late
	if change != nil {
		change(&o)
	}
	return o
}

func TestLatencyCountsFromTheDueTime(t *testing.T) {
	var ops []Operation
	for i := range 1000 {
		ops = append(ops, took(float64(i), float64(i+1), nil)) // 1 ms to 1 s
	}
	got := Latencies(ops, timeline.Span{Fault: at(0), Recovered: at(1000)})
	if len(got) != 1 || math.Abs(got[0].P99-990) > 1 { // three digits
		t.Errorf("got %+v, want one series with a p99 of 990 ms", got)
	}
}

func TestLatencyKeepsSeriesApart(t *testing.T) {
	got := Latencies([]Operation{
		took(9, 500, nil), // before the fault
		took(10, 5, nil),
		took(11, 7, func(o *Operation) { o.Route = "vault-1" }),
		took(12, 9, func(o *Operation) { o.Kind = history.Encrypt }),
		took(13, 2000, func(o *Operation) { o.Outcome = history.Fail }),
		took(14, 90_000, func(o *Operation) { o.Route = "ingress" }),
		took(15, 500, func(o *Operation) { o.Aux = true }),
		took(16, 1, func(o *Operation) { o.Route, o.Outcome = "vault-2", history.Unknown }),
		took(100, 500, nil), // after the recovery
	}, timeline.Span{Start: at(0), Fault: at(10), Recovered: at(100), End: at(200)})
	want := []Around{
		{Series{history.Read, "ingress"}, 60_000}, // the histogram's upper limit
		{Series{history.Encrypt, RouteService}, 9},
		{Series{history.Read, RouteService}, 5},
		{Series{history.Read, "vault-1"}, 7},
	}
	near := func(a, b Around) bool { return a.Series == b.Series && math.Abs(a.P99-b.P99) <= b.P99/500 }
	if !slices.EqualFunc(got, want, near) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
