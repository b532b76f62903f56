package trial

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// A disruption lasts from the injection to the end of the trial.
func TestLulls(t *testing.T) {
	sec := func(s int) time.Time { return time.Unix(int64(s), 0) }
	step := func(id, value string, at int) timeline.Event {
		return timeline.Event{Kind: timeline.Fault, Subject: id, Value: value, At: sec(at)}
	}
	over := func(id string, at int) timeline.Event {
		return timeline.Event{Kind: timeline.Note, Subject: id, Value: disruptionEnded, At: sec(at)}
	}
	for name, c := range map[string]struct {
		events []timeline.Event
		want   []QuietPeriod
	}{
		"nothing was done":          {nil, []QuietPeriod{{sec(0), sec(100)}}},
		"a trial":                   {[]timeline.Event{step("RES-01#1", "injecting", 10), step("RES-01#1", "recovered", 20), over("RES-01#1", 30)}, []QuietPeriod{{sec(0), sec(10)}, {sec(30), sec(100)}}},
		"a fault without one":       {[]timeline.Event{step("BOOT-15#1", "injecting", 10), step("BOOT-15#1", "recovered", 20)}, []QuietPeriod{{sec(0), sec(10)}, {sec(20), sec(100)}}},
		"one within another":        {[]timeline.Event{step("ACT-08#2", "injecting", 10), step("ACT-08#1", "injecting", 20), over("ACT-08#1", 30), over("ACT-08#2", 60)}, []QuietPeriod{{sec(0), sec(10)}, {sec(60), sec(100)}}},
		"it was never undone":       {[]timeline.Event{step("RES-04#1", "injecting", 10), step("RES-04#1", "injected", 11)}, []QuietPeriod{{sec(0), sec(10)}}},
		"before there were clients": {[]timeline.Event{step("BOOT-02#1", "injecting", -20), step("BOOT-02#1", "recovered", -10)}, []QuietPeriod{{sec(0), sec(100)}}},
		"a remark on a check":       {[]timeline.Event{{Kind: timeline.Note, Subject: "RES-13", Value: "planned: 1", At: sec(10)}}, []QuietPeriod{{sec(0), sec(100)}}},
	} {
		if got := Lulls(c.events, sec(0), sec(100)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestDisturb(t *testing.T) {
	r := &conformance.Case{Check: conformance.Check{ID: "RES-02"}, Log: timeline.New(nil)}
	began := time.Now()
	over := Disturb(r, "pod vault-1 is replaced")
	if got := Lulls(r.Log.Events(), began, began.Add(time.Hour)); len(got) != 1 || got[0].To.After(time.Now()) {
		t.Errorf("during the disruption: got quiet periods %v", got)
	}
	over()
	if got := Lulls(r.Log.Events(), began, began.Add(time.Hour)); len(got) != 2 {
		t.Errorf("after the disruption: got quiet periods %v, want one before and one after", got)
	}
}

// fakeInjected is an injected fault whose Recover returns err.
type fakeInjected struct{ err error }

func (fakeInjected) Kind() string                                     { return "fake" }
func (fakeInjected) Target() string                                   { return "vault-0" }
func (b fakeInjected) Inject(context.Context) (fault.Injected, error) { return b, nil }
func (fakeInjected) Witness(context.Context) (fault.Witness, error)   { return fault.Witness{}, nil }
func (b fakeInjected) Recover(context.Context) error                  { return b.err }

// Outages count against Vault again after a check that returned during its fault has been cleaned up.
func TestDeferredUndoEndsTheDisruption(t *testing.T) {
	for name, c := range map[string]struct {
		hit  fakeInjected
		want int // number of quiet periods
	}{
		"undone":   {fakeInjected{}, 2},
		"in force": {fakeInjected{errors.New("Chaos Mesh is gone")}, 1},
	} {
		r := &conformance.Case{Log: timeline.New(nil)}
		began := time.Now()
		r.Log.Append(timeline.Event{At: began.Add(time.Nanosecond), Kind: timeline.Fault, Subject: "RES-09#1", Value: "injecting"})
		in := &Injection{r: r, record: report.Fault{ID: "RES-09#1"}, steps: &inject.Sequence{Fault: c.hit}}
		if err := in.steps.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := in.cleanUp(t.Context()); !errors.Is(err, c.hit.err) {
			t.Errorf("%s: %v", name, err)
		}
		if got := Lulls(r.Log.Events(), began, began.Add(time.Hour)); len(got) != c.want {
			t.Errorf("%s: got quiet periods %v, want %d", name, got, c.want)
		}
	}
}
