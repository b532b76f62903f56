package trial

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestExcused(t *testing.T) {
	beyond := errors.New("9 s, budget 2.5 s")
	r := &conformance.Case{}
	calm := []Result{{ID: "RES-01#1", Late: 30 * time.Millisecond}, {ID: "RES-01#2"}}
	if err := inconclusiveIfOverloaded(r, calm, beyond); err != beyond { //nolint:errorlint // the very error is wanted
		t.Errorf("on an idle machine: got %v, want %v", err, beyond)
	}
	starved := append(calm, Result{ID: "RES-01#3", Late: time.Second})
	if err := inconclusiveIfOverloaded(r, starved, beyond); !errors.Is(err, beyond) || !strings.Contains(err.Error(), "RES-01#3") || err.Error() == beyond.Error() {
		t.Errorf("on an overloaded machine: got %v, want an inconclusive error that names the trial", err)
	}
}

// A late tick in one trial must not hide the outage of another trial.
func TestStarvedTrialsExcuseOnlyThemselves(t *testing.T) {
	r := &conformance.Case{}
	took := func(id string, outage, late time.Duration) Result {
		return Result{ID: id, Late: late, Outage: probe.Window{Start: time.Unix(0, 0), End: time.Unix(0, 0).Add(outage)}}
	}
	long, starved := took("RES-01#1", 40*time.Second, 0), took("RES-01#2", 9*time.Second, time.Second)
	if err := HeldToBudget(r, []Result{long, starved}, 4*time.Second); !conformance.IsFailure(err) || !strings.Contains(err.Error(), long.ID) {
		t.Errorf("%v, want the budget broken by %s", err, long.ID)
	}
	if err := HeldToBudget(r, []Result{took("RES-01#1", time.Second, 0), starved}, 4*time.Second); err == nil || conformance.IsFailure(err) {
		t.Errorf("%v, want inconclusive, because only a starved trial was slow", err)
	}
}

// A stall explains its own length, plus one election if it outlasted the raft leader's lease.
func TestStallExplainsOnlyABoundedDelay(t *testing.T) {
	r := &conformance.Case{}
	const budget = 8 * time.Second
	slow := target.Traits{Product: target.ProductVault, PerformanceMultiplier: 5}
	for name, c := range map[string]struct {
		late, outage time.Duration
		vault        target.Traits
		excused      bool
		apart        bool
	}{
		"a late tick":                         {251 * time.Millisecond, 50 * time.Second, target.Traits{}, false, false},
		"a late tick, and a little too long":  {300 * time.Millisecond, 8200 * time.Millisecond, target.Traits{}, true, false},
		"a late tick, and an election":        {300 * time.Millisecond, 10 * time.Second, target.Traits{}, false, false},
		"a second, and an election":           {time.Second, 14 * time.Second, target.Traits{}, true, false},
		"a second, and more than an election": {time.Second, 16 * time.Second, target.Traits{}, false, false},
		"ten seconds":                         {10 * time.Second, 23 * time.Second, target.Traits{}, true, false},
		"a longer leader lease":               {time.Second, 14 * time.Second, slow, false, false},
		"the longer lease expired too":        {3 * time.Second, 30 * time.Second, slow, true, false},
		"only the prober's machine":           {time.Second, 14 * time.Second, target.Traits{}, false, true},
		"standalone":                          {time.Second, 10 * time.Second, target.Traits{Standalone: true}, false, false},
	} {
		res := Result{ID: "RES-01#1", Late: c.late, Vault: c.vault, Apart: c.apart, Outage: probe.Window{Start: time.Unix(0, 0), End: time.Unix(0, 0).Add(c.outage)}}
		inTime := InTime(r, res, budget, func(budget time.Duration) error { return withinBudget([]Result{res}, budget) })
		for by, err := range map[string]error{"HeldToBudget": HeldToBudget(r, []Result{res}, budget), "InTime": inTime} {
			if err == nil || conformance.IsFailure(err) == c.excused {
				t.Errorf("%s: %s reports %v, want it excused: %t", name, by, err, c.excused)
			}
		}
		if text := whyInconclusive(nil, res, budget, 0); (text != "") != c.excused {
			t.Errorf("%s: the report calls it unjudged because of %q", name, text)
		}
	}
}

// The contention of two cores explains no overrun. An overloaded machine explains twice the budget, or more.
func TestContentionExplainsOnlyABoundedDelay(t *testing.T) {
	r := &conformance.Case{}
	const budget = 4 * time.Second
	for name, c := range map[string]struct {
		outage     time.Duration
		contention float64
		open       bool
		want       string // failed, unsure or nothing
	}{
		"in time":                        {3 * time.Second, 2, false, ""},
		"late, on a machine of its own":  {5 * time.Second, 1.1, false, "failed"},
		"late, on two cores":             {5 * time.Second, 2.5, false, "failed"},
		"late, on a crowded one":         {7 * time.Second, 6, false, "unsure"},
		"too late for that":              {9 * time.Second, 6, false, "failed"},
		"too late for two busy cores":    {9 * time.Second, 10, false, "failed"},
		"late, on an overloaded machine": {11 * time.Second, 27, false, "unsure"},
		"too late even for that":         {22 * time.Second, 27, false, "failed"},
		"not over, on an overloaded one": {5 * time.Second, 27, true, "failed"},
		"not over, on a crowded machine": {5 * time.Second, 2, true, "failed"},
		"late, contention not measured":  {5 * time.Second, 0, false, "failed"},
	} {
		end := time.Unix(0, 0).Add(c.outage)
		res := Result{ID: "RES-01#1", Contention: c.contention, Outage: probe.Window{Start: time.Unix(0, 0), End: end, Open: c.open}}
		inTime := InTime(r, res, budget, func(budget time.Duration) error {
			if res.Outage.Length() > budget || c.open {
				return errors.New("too late")
			}
			return nil
		})
		for by, err := range map[string]error{"HeldToBudget": HeldToBudget(r, []Result{res}, budget), "InTime": inTime} {
			got := map[bool]string{true: "failed", false: "unsure"}[conformance.IsFailure(err)]
			if err == nil {
				got = ""
			}
			if got != c.want {
				t.Errorf("%s: %s reports %q (%v), want %q", name, by, got, err, c.want)
			}
		}
		if unsure := whyInconclusive(nil, res, budget, 0) != ""; unsure != (c.want == "unsure") {
			t.Errorf("%s: the report calls it unjudged: %v", name, unsure)
		}
	}
}

// The message must give the measured outage even if a shorter one was evaluated.
func TestFailureOnOverloadedMachineReportsTheFullOutage(t *testing.T) {
	for want, c := range map[string]struct {
		contention    float64
		budget, usual time.Duration
	}{
		"lasted 52s, budget 20s": {1, 20 * time.Second, 0},
		"lasted 52s (26s after subtracting possible delays from the overloaded machine), budget 20s": {6, 20 * time.Second, 0},
		"lasted 52s (26s after subtracting possible delays from the overloaded machine)":             {6, time.Minute, 2 * time.Second},
	} {
		res := Result{ID: "RES-08#1", Contention: c.contention, Outage: probe.Window{Start: time.Unix(0, 0), End: time.Unix(52, 0)}}
		err := HeldToBudget(&conformance.Case{MedianBudget: c.usual}, []Result{res, res, res}, c.budget)
		if !conformance.IsFailure(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want a failure that reports %q", err, want)
		}
	}
}

func TestUnjudged(t *testing.T) {
	late := func(length time.Duration) Result {
		res := outage(length)
		res.Late = time.Second
		return res
	}
	for name, c := range map[string]struct{ got, want string }{
		"within budget with a late prober": {whyInconclusive(nil, late(time.Second), 2*time.Second, 0), ""},
		"no budget and a late prober":      {whyInconclusive(nil, late(time.Second), 0, 0), ""},
		"over budget with a late prober":   {whyInconclusive(nil, late(3*time.Second), 2*time.Second, 0), "the prober started a request 1s late (limit 250ms)"},
		"no recovery":                      {whyInconclusive(nil, Result{Late: time.Minute, Outage: probe.Window{Open: true}}, time.Second, time.Second), ""},
		"incomplete load":                  {whyInconclusive(errors.Join(errors.New("too little traffic"), errors.New("none at all")), Result{}, 0, 0), "too little traffic; none at all"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", name, c.got, c.want)
		}
	}
}

func TestInconclusiveIfBusy(t *testing.T) {
	r, at, broken := &conformance.Case{}, time.Unix(100, 0), errors.New("too early")
	sample := func(ratio string) []timeline.Event {
		return []timeline.Event{{At: at, Kind: timeline.Contention, Value: ratio}, {At: at.Add(time.Minute), Kind: timeline.Contention, Value: "99"}}
	}
	if err := InconclusiveIfBusy(r, sample("30"), at, at.Add(time.Second), nil); err != nil {
		t.Errorf("without a failure: got %v", err)
	}
	if err := InconclusiveIfBusy(r, sample("2"), at, at.Add(time.Second), broken); !conformance.IsFailure(err) {
		t.Errorf("on a machine that is a little busy: %v, want it to fail", err)
	}
	if err := InconclusiveIfBusy(r, sample("30"), at, at.Add(time.Second), broken); !errors.Is(err, broken) || conformance.IsFailure(err) {
		t.Errorf("on an overloaded machine: %v, want inconclusive", err)
	}
	r.Traffic = &conformance.Traffic{Apart: true}
	if err := InconclusiveIfBusy(r, sample("30"), at, at.Add(time.Second), broken); !conformance.IsFailure(err) {
		t.Errorf("on a machine that Vault is not on: %v, want it to fail", err)
	}
}

func TestImpactTime(t *testing.T) {
	at := time.Unix(100, 0)
	for name, c := range map[string]struct{ start, want time.Time }{
		"clients failed a while later":  {at.Add(2 * time.Second), at.Add(2 * time.Second)},
		"they never did":                {time.Time{}, at},
		"they did before":               {at.Add(-time.Second), at},
		"they failed after the witness": {at.Add(time.Minute), at},
	} {
		res := Result{At: at, Hit: at.Add(5 * time.Second), Outage: probe.Window{Start: c.start}}
		if got := res.ImpactTime(); !got.Equal(c.want) {
			t.Errorf("%s: it took effect at %s, want %s", name, got, c.want)
		}
	}
}

func TestOnlySlowRequestsOnAnOverloadedMachineExcuseAnOpenOutage(t *testing.T) {
	var (
		slow     = timeline.Event{OK: true, Value: "vault-0", LatencyMS: 1500}
		timedOut = timeline.Event{LatencyMS: 2000, Detail: "timeout: no response in time"}
		refused  = timeline.Event{LatencyMS: 1, Detail: "dial: connect: connection refused"}
	)
	for name, c := range map[string]struct {
		requests []timeline.Event
		overload string
		excused  bool
	}{
		"mostly slow":            {[]timeline.Event{slow, slow, timedOut}, "the machine stalled", true},
		"slow on a calm machine": {[]timeline.Event{slow, slow, timedOut}, "", false},
		"mostly timeouts":        {[]timeline.Event{slow, timedOut, timedOut}, "the machine stalled", false},
		"a refused connection":   {[]timeline.Event{slow, slow, refused}, "the machine stalled", false},
		"no requests":            {nil, "the machine stalled", false},
	} {
		res := Result{End: time.Now(), Outage: probe.Window{Open: true}}
		for _, e := range c.requests {
			e.Kind, e.At = timeline.Operation, res.End.Add(-time.Second)
			res.Events = append(res.Events, e)
		}
		if err := onlySlow(res, func(time.Time) string { return c.overload }); (err != nil) != c.excused {
			t.Errorf("%s: got %v, want excused=%t", name, err, c.excused)
		}
	}
}
