package trial

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const simulatedRate = 20

// simulatedLoad returns the operations that have ended by now. Those for which fails is true time out.
func simulatedLoad(from, now time.Time, fails func(seconds float64) bool) []timeline.Event {
	var events []timeline.Event
	for at := from; at.Before(now); at = at.Add(time.Second / simulatedRate) {
		e := timeline.Event{Kind: timeline.Operation, At: at, OK: true, LatencyMS: 2}
		if fails(at.Sub(from).Seconds()) {
			e.OK, e.LatencyMS, e.Detail = false, 2000, "timeout"
		}
		if e.End().Before(now) {
			events = append(events, e)
		}
	}
	return events
}

func TestFaultIsHeldUntilClientsAreServed(t *testing.T) {
	const budget, plannedHold = 32 * time.Second, 10 * time.Second
	always := func(float64) bool { return true }
	for name, c := range map[string]struct {
		fails      func(seconds float64) bool // while the fault is held
		contention float64
		held       time.Duration // at least, and at most 4 s longer
		want       report.Status
	}{
		"served in the planned time": {func(s float64) bool { return s < 4 }, 1, plannedHold, report.Passed},
		"served later":               {func(s float64) bool { return s < 20 }, 1, 22 * time.Second, report.Passed},
		"served only after the undo": {always, 1, budget, report.Failed},
		"the same on a busy machine": {always, 8, 2 * budget, report.Failed},
		"the same on a stalled one":  {always, 30, overtime(budget), report.Inconclusive},
		"some requests always fail": {
			func(s float64) bool { return int(s*simulatedRate)%30 < 3 }, 1, overtime(budget), report.Failed},
	} {
		synctest.Test(t, func(t *testing.T) {
			hit := ActiveFault{At: time.Now()}
			h := &holding{budget: budget, rate: func() float64 { return simulatedRate }, flow: timeline.Sleep,
				observe: func(ActiveFault) Result {
					return Result{Events: simulatedLoad(hit.At, time.Now(), c.fails), Contention: c.contention}
				}}
			planned := func(ctx context.Context, _ ActiveFault) error { return timeline.Sleep(ctx, plannedHold) }
			if err := h.after(planned)(t.Context(), hit); err != nil {
				t.Fatal(err)
			}
			undo, held := time.Now(), time.Since(hit.At)
			if c.held == overtime(budget) {
				c.held += plannedHold
			}
			if held < c.held || held > c.held+4*time.Second {
				t.Errorf("%s: held for %s, want %s", name, held, c.held)
			}
			end := undo.Add(5 * time.Second)
			events := simulatedLoad(hit.At, end, func(s float64) bool { return s < held.Seconds() && c.fails(s) })
			res := Result{Outage: h.total(probe.Outages(events, hit.At, end), undo), Contention: c.contention}
			err := HeldToBudget(simulatedCase(1), []Result{res}, budget)
			if statusOf(err) != c.want || err != nil && !strings.Contains(err.Error(), "until the run undid the fault") {
				t.Errorf("%s: %s (%v), want %s", name, statusOf(err), err, c.want)
			}
		})
	}
}

func TestPercentileDoesNotHideALowerBound(t *testing.T) {
	results := slices.Repeat([]Result{outage(time.Second)}, 40)
	results[7].Outage.CutShort = true
	if err := withinBudget(results, time.Hour); err == nil {
		t.Error("an outage that the undo ended met the budget")
	}
}

func TestBudgetAppliesToTheSumOfOutages(t *testing.T) {
	from := time.Unix(100, 0)
	end := from.Add(30 * time.Second)
	events := simulatedLoad(from, end, func(s float64) bool { return s < 22 && int(s)%8 < 6 })
	res := Result{Outage: totalUntilUndo(probe.Outages(events, from, end), time.Time{})}
	err := HeldToBudget(simulatedCase(1), []Result{res}, 8*time.Second)
	if statusOf(err) != report.Failed || !strings.Contains(err.Error(), "lasted 18.01s in total, over 22s") {
		t.Errorf("three outages of 6 s: %v", err)
	}
}

func TestLowerBoundWithoutABudget(t *testing.T) {
	undo := time.Unix(100, 0)
	for name, c := range map[string]struct {
		from, to time.Duration
		want     bool
	}{
		"ended before the undo": {-9 * time.Second, -time.Second, false},
		"ended by the undo":     {-9 * time.Second, time.Second, true},
		"caused by the undo":    {-100 * time.Millisecond, 2 * time.Second, false},
	} {
		w := probe.Window{Start: undo.Add(c.from), End: undo.Add(c.to), Failed: 1}
		if got := new(holding).total([]probe.Window{w}, undo).LowerBound(); got != c.want {
			t.Errorf("%s: lower bound is %t, want %t", name, got, c.want)
		}
	}
}
