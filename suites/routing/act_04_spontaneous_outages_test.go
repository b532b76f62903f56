package routing

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// A returning pod may force an election after its trial has ended. The next trial starts only when Vault is healthy,
// so no trial sees that outage.
func TestUnprovokedOutages(t *testing.T) {
	load := func(failsFrom, failsTo float64) []timeline.Event {
		var events []timeline.Event
		for at := 0.0; at < 60; at += 0.1 {
			events = append(events, served("a", at, at+0.01, at < failsFrom || at >= failsTo))
		}
		return append(events,
			event(timeline.Fault, "RES-01#1", "injecting", 10), event(timeline.Fault, "RES-01#1", "recovered", 20), event(timeline.Note, "RES-01#1", "Vault is left alone again", 23),
			event(timeline.Fault, "RES-01#2", "injecting", 50), event(timeline.Fault, "RES-01#2", "recovered", 55))
	}
	for name, c := range map[string]struct {
		from, to float64 // of the outage
		want     time.Duration
	}{
		"none":                       {0, 0, 0},
		"by a fault":                 {10.5, 19, 0},
		"by a fault, and longer":     {10.5, 30, 0},
		"before the end of a trial":  {22, 32, 0},
		"after it":                   {28, 38, 10 * time.Second},
		"before anything was broken": {2, 4, 2 * time.Second},
	} {
		events := load(c.from, c.to)
		timeline.Sort(events)
		got := probe.Longest(outagesWithoutFault(events, sec(0), sec(60))).Length()
		if (got - c.want).Abs() > 200*time.Millisecond {
			t.Errorf("%s: an outage of %s, want %s", name, got, c.want)
		}
	}
}

func TestSpontaneousOutageBudget(t *testing.T) {
	took := func(length, late time.Duration) trial.Result {
		return trial.Result{ID: "that outage", Late: late, Outage: probe.Window{Start: sec(0), End: sec(0).Add(length), Failed: 9, FirstError: "read: refused"}}
	}
	busy := func(contention float64) []trial.Result {
		res := took(14*time.Second, 0)
		res.Contention = contention
		return []trial.Result{res}
	}
	for name, c := range map[string]struct {
		outages []trial.Result
		want    string // failed, unsure or nothing
	}{
		"none":                           {nil, ""},
		"a hiccup":                       {[]trial.Result{took(500*time.Millisecond, 0)}, ""},
		"too long":                       {[]trial.Result{took(9*time.Second, 0), took(500*time.Millisecond, 0)}, "failed"},
		"the machine stalled":            {[]trial.Result{took(10*time.Second, 5*time.Second)}, "unsure"},
		"in addition to a stalled one":   {[]trial.Result{took(10*time.Second, 5*time.Second), took(9*time.Second, 0)}, "failed"},
		"the machine was only busy":      {busy(2), "failed"},
		"it was overloaded":              {busy(21), "unsure"},
		"longer than the stall explains": {[]trial.Result{took(time.Minute, 5*time.Second)}, "failed"},
	} {
		err := mismatch(t, c.outages, endWithinBudget(&conformance.Case{Budget: 8 * time.Second}))
		got := map[bool]string{true: "failed", false: "unsure"}[conformance.IsFailure(err)]
		if err == nil {
			got = ""
		}
		if got != c.want || err != nil && !strings.Contains(err.Error(), "budget 8s; 9 operations failed, first error: read: refused") {
			t.Errorf("%s: %s (%v), want %s", name, got, err, c.want)
		}
	}
}

func TestUnprovokedOutageIsAttributed(t *testing.T) {
	outage := probe.Window{Start: sec(0), End: sec(14)}
	for want, res := range map[string]trial.Result{
		"overloaded: work took 21.0 times as long":         {Outage: outage, Contention: 21},
		"overloaded: the prober started a request 5s late": {Outage: outage, Late: 5 * time.Second},
		"no overload: check Vault's logs":                  {Outage: outage, Contention: 2},
	} {
		if got := describeOutage(res, 8*time.Second); !strings.Contains(got, want) {
			t.Errorf("the note is %q, want %q in it", got, want)
		}
	}
}
