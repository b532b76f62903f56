package trial

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func outage(length time.Duration) Result {
	start := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	return Result{
		ID: "RES-02#1", Kind: "process-kill", Target: "vault-0",
		Outage: probe.Window{Start: start, End: start.Add(length), Failed: 7, FirstError: "write: connection refused"},
		Phases: report.Phases{Elected: new(1800.0)},
	}
}

func TestWithinBudget(t *testing.T) {
	budget := 3 * time.Second
	open := outage(time.Second)
	open.Outage.Open = true
	many := make([]Result, 0, 20)
	for range 19 {
		many = append(many, outage(time.Second))
	}
	for name, c := range map[string]struct {
		results []Result
		want    string
	}{
		"within":          {[]Result{outage(3 * time.Second)}, ""},
		"no outage":       {[]Result{{}}, ""},
		"over":            {[]Result{outage(3100 * time.Millisecond)}, "lasted 3.1s, budget 3s; 7 operations failed, first error: write: connection refused; after the injection: detected not observed, elected at 1800 ms"},
		"one of two over": {[]Result{outage(4 * time.Second), outage(time.Second)}, "lasted 4s"},
		"one of 20 over":  {append(many[:19:19], outage(9*time.Second)), ""},
		"two of 20 over":  {append(many[:18:18], outage(9*time.Second), outage(8*time.Second)), "lasted 8s"},
		"never recovered": {[]Result{open}, "still failing"},
		"no trial at all": {nil, "no trial"},
	} {
		err := withinBudget(c.results, budget)
		testutil.WantError(t, name, err, c.want)
	}
	if err := withinBudget([]Result{outage(0)}, 0); err == nil {
		t.Error("without a budget every outage passes")
	}
}

// A leadership transfer that never works is no faster than a SIGKILL, and must not be mistaken for one that
// failed once.
func TestCheckMedian(t *testing.T) {
	usual := 2 * time.Second
	fast, slow := outage(time.Second), outage(5*time.Second)
	plainly := func(res Result) Result { res.Vault = target.Traits{Product: target.ProductVault}; return res }
	for name, c := range map[string]struct {
		results []Result
		want    string
	}{
		"no sidecar, once":     {[]Result{plainly(slow), plainly(slow), plainly(fast), plainly(slow), plainly(slow)}, ""},
		"no sidecar, never":    {[]Result{plainly(slow), plainly(slow), plainly(slow)}, "four fifths of 3 outages lasted 5s"},
		"as usual":             {[]Result{fast, fast, fast, fast, slow}, ""},
		"most are slow":        {[]Result{fast, slow, fast, slow, slow}, "half of 5 outages lasted 5s"},
		"too few trials":       {[]Result{slow, slow}, ""},
		"three, the most slow": {[]Result{fast, slow, slow}, "want at most 2s; after the injection"},
	} {
		err := HeldToBudget(&conformance.Case{MedianBudget: usual}, c.results, 7*time.Second)
		testutil.WantError(t, name, err, c.want)
	}
	if err := HeldToBudget(&conformance.Case{}, []Result{slow, slow, slow}, 7*time.Second); err != nil {
		t.Errorf("without a median budget: %v", err)
	}
}

func TestBuiltInMedianDecidesOnlyBeyondNoise(t *testing.T) {
	for name, c := range map[string]struct {
		ms         []int // 0 is a trial that hit only a standby
		noise      time.Duration
		contention float64
		want       string
	}{
		"just over":             {[]int{980, 2007, 2030}, time.Second, 1, "pass"},
		"just over, overloaded": {[]int{980, 2007, 2030}, time.Second, 8, "pass"},
		"just over, exact":      {[]int{980, 2007, 2030}, 0, 1, "fail"},
		"two stuck handovers":   {[]int{900, 4000, 4000}, time.Second, 1, "pass"},
		"always slow":           {[]int{4000, 4000, 4000}, time.Second, 1, "fail"},
		"slow, overloaded":      {[]int{4000, 4000, 4000}, time.Second, 8, "inconclusive"},
		"slow, with standbys":   {[]int{0, 4000, 0, 4000, 0, 4000}, time.Second, 1, "fail"},
		"exact, with standbys":  {[]int{0, 2100, 0, 2100, 0, 2100}, 0, 1, "fail"},
	} {
		var results []Result
		for _, ms := range c.ms {
			res := outage(time.Duration(ms) * time.Millisecond)
			res.Standby, res.Contention = ms == 0, c.contention
			results = append(results, res)
		}
		err := HeldToBudget(&conformance.Case{MedianBudget: 2 * time.Second, Noise: c.noise}, results, 8*time.Second)
		got := "pass"
		if conformance.IsFailure(err) {
			got = "fail"
		} else if err != nil {
			got = "inconclusive"
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}

func TestMilestonesOfAResult(t *testing.T) {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	res := Result{At: at, Phases: report.Phases{Elected: new(1800.0)}}
	if got := res.Elected(); !got.Equal(at.Add(1800 * time.Millisecond)) {
		t.Errorf("elected at %v", got)
	}
	if got := res.Routed(); !got.IsZero() {
		t.Errorf("routed at %v, though that was never seen", got)
	}
}

func TestSummarizeTrials(t *testing.T) {
	first, second := errors.New("first"), errors.New("second")
	for want, err := range map[string]error{
		"first": summarizeTrials([]error{first}, 1),
		"2 of 20 trials did not pass; first: first": summarizeTrials([]error{first, second}, 20),
	} {
		if err == nil || err.Error() != want || !errors.Is(err, first) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if err := summarizeTrials(nil, 20); err != nil {
		t.Error(err)
	}
}

// An inconclusive trial does not hide a failed one.
func TestFailureTakesPrecedenceOverInconclusive(t *testing.T) {
	r := &conformance.Case{}
	broken, starved, unproved := errors.New("two pods were active"), r.Inconclusive("too little traffic"), fmt.Errorf("trial 3: %w", fault.ErrNoWitness)
	for name, err := range map[string]error{
		"some, the first broken": summarizeTrials([]error{broken, starved}, 20),
		"some, the last broken":  summarizeTrials([]error{starved, broken}, 20),
		"ended by another":       JoinErrors([]error{broken, unproved}),
		"the last of three":      JoinErrors([]error{starved, unproved, broken}),
	} {
		if !conformance.IsFailure(err) || !errors.Is(err, broken) {
			t.Errorf("%s: %v is inconclusive, want a failure", name, err)
		}
	}
	err := JoinErrors([]error{starved, unproved})
	if conformance.IsFailure(err) || !errors.Is(err, fault.ErrNoWitness) {
		t.Errorf("%v is a failure, want inconclusive", err)
	}
	if text := JoinErrors([]error{starved, broken}).Error(); !strings.Contains(text, starved.Error()) {
		t.Errorf("%q does not mention the other trial", text)
	}
}

func TestEachNeedsATrial(t *testing.T) {
	evaluated := 0
	good := func(int, int) error { evaluated++; return nil }
	if err := Each([]int{1, 2}, good); err != nil || evaluated != 2 {
		t.Errorf("%d of 2 trials were evaluated (%v)", evaluated, err)
	}
	if Each(nil, good) == nil {
		t.Error("without any trial it passes")
	}
}

func TestAConsequenceIsNoFindingOfItsOwn(t *testing.T) {
	outage := errors.New("clients waited too long")
	if errors.Is(JoinErrors([]error{RoutingLost.Errorf("", "no endpoint"), outage}), outage) {
		t.Error("the outage is a second failure, whose headline would replace that of its cause")
	}
}
