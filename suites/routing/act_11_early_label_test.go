package routing

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func op(pod string, ok bool, due float64, latencyMS float64) timeline.Event {
	return timeline.Event{Kind: timeline.Operation, Subject: "read", Value: pod, OK: ok, At: sec(due), LatencyMS: latencyMS, Detail: "HTTP 503 Vault is sealed"}
}

func TestEarlyLabels(t *testing.T) {
	found := []timeline.Event{leader("a", "active", -2), label("a", "true", -1)}
	for name, c := range map[string]struct {
		events []timeline.Event
		want   string
	}{
		"active first":           {[]timeline.Event{leader("b", "active", 9.9), label("b", "true", 10), op("b", true, 10.1, 20)}, ""},
		"shortly before":         {[]timeline.Event{label("b", "true", 10), leader("b", "active", 10.3), op("b", true, 10.4, 20)}, ""},
		"an answer shows it":     {[]timeline.Event{label("b", "true", 10), op("b", true, 10.1, 100), leader("b", "active", 12)}, ""},
		"a failure elsewhere":    {[]timeline.Event{label("b", "true", 10), op("a", false, 10.1, 10), op("", false, 10.1, 10), leader("b", "active", 10.3)}, ""},
		"set by hand":            {[]timeline.Event{event(timeline.Fault, "ACT-10#1", "injecting", 9), label("b", "true", 10), label("b", "false", 13), event(timeline.Fault, "ACT-10#1", "recovered", 14)}, ""},
		"taken back at once":     {[]timeline.Event{label("b", "true", 10), label("b", "false", 10.5)}, ""},
		"much too early":         {[]timeline.Event{label("b", "true", 10), leader("b", "active", 12)}, "pod b was labeled active at 12:00:10.000 and could serve requests only 2s later"},
		"never served":           {[]timeline.Event{label("b", "true", 10), label("b", "false", 15)}, "from 12:00:10.000 to 12:00:15.000 but could not serve"},
		"failed on it meanwhile": {[]timeline.Event{label("b", "true", 10), op("b", false, 10.1, 50), leader("b", "active", 10.5)}, "1 operations failed on pod b"},
	} {
		events := append(found[:2:2], c.events...)
		for i := range events {
			if events[i].Kind == timeline.Fault {
				events[i].Detail = "label-tamper of b"
			}
		}
		events = append(events, event(timeline.Note, "end", "", 60))
		timeline.Sort(events)
		var errs []error
		for _, p := range labelPeriods(events) {
			errs = append(errs, mismatch(t, p, serveWithin(time.Second)))
		}
		err := errors.Join(errs...)
		testutil.WantError(t, name, err, c.want)
	}
}

func TestOneFailoverOf27DoesNotDecideTheCheckUnlessItWasMeasured(t *testing.T) {
	late := conformance.Machine{Late: 260 * time.Millisecond}
	failedOp := []timeline.Event{op("b", false, 10.1, 50)}
	for name, c := range map[string]struct {
		period  labelPeriod
		machine conformance.Machine
		want    string
	}{
		"a late prober":               {labelPeriod{serves: sec(11.12)}, late, ""},
		"a punctual prober":           {labelPeriod{serves: sec(11.12)}, conformance.Machine{}, "only 1.12s later"},
		"more than the prober's lag":  {labelPeriod{serves: sec(12)}, late, "only 2s later"},
		"an error on a stalled host":  {labelPeriod{serves: sec(10.5), failed: failedOp}, late, ""},
		"an error on an ordinary one": {labelPeriod{serves: sec(10.5), failed: failedOp}, conformance.Machine{Late: 50 * time.Millisecond}, "1 operations failed"},
	} {
		r := &conformance.Case{Budget: time.Second}
		c.period.at = sec(10)
		err := trial.JoinSamples(r, append(make([]error, 26), evaluateLabel(t.Context(), r, c.period, c.machine)))
		testutil.WantError(t, name, err, c.want)
		if err != nil && !conformance.IsFailure(err) {
			t.Errorf("%s: got the inconclusive result %v, want a failure", name, err)
		}
	}
}

func TestPublicationsAreCounted(t *testing.T) {
	events := []timeline.Event{leader("a", "active", 0), label("a", "true", 1), label("a", "false", 10), label("b", "true", 11), leader("b", "active", 11.1), event(timeline.Note, "end", "", 20)}
	if got := labelPeriods(events); len(got) != 2 {
		t.Errorf("%d publications, want those of a and b", len(got))
	}
	if got := labelPeriods(nil); len(got) != 0 {
		t.Errorf("%d publications in an empty timeline", len(got))
	}
}

// After a rehearsal's step-down, the next sample of the roles can come two seconds after the label.
func TestLabelsWithoutLoadAreNotEvaluated(t *testing.T) {
	events := []timeline.Event{
		label("a", "true", 10), leader("a", "active", 11.8), label("a", "false", 30),
		label("b", "true", 31), op("b", true, 31.1, 20), event(timeline.Note, "end", "", 60),
	}
	var pods []string
	for _, p := range underLoad(events, labelPeriods(events)) {
		pods = append(pods, p.pod)
	}
	if got := strings.Join(pods, ","); got != "b" {
		t.Errorf("evaluated the labels of %q, want b", got)
	}
}
