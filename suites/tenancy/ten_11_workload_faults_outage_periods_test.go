package tenancy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// podEvent returns an event for vault-0, the given number of seconds after the fault.
func podEvent(kind timeline.Kind, seconds float64, value string) timeline.Event {
	return timeline.Event{At: after(seconds), Kind: kind, Subject: "vault-0", Value: value}
}

// drained is the timeline of an active pod whose node is drained: it is busy, transfers leadership, keeps running for
// a while, and stops.
var drained = []timeline.Event{
	podEvent(timeline.Seal, -60, "unsealed"),
	podEvent(timeline.Seal, 0.5, "unreachable"), podEvent(timeline.Seal, 1.4, "unsealed"),
	podEvent(timeline.Seal, 12.1, "sealed"), podEvent(timeline.Seal, 12.2, "unreachable"),
	podEvent(timeline.Label, 13.6, "gone"), podEvent(timeline.Label, 13.7, "absent"), podEvent(timeline.Seal, 16, "unsealed"),
}

func TestVaultShutdownTime(t *testing.T) {
	of := func(pod string) timeline.Event {
		e := podEvent(timeline.Seal, 12.05, "sealed")
		e.Subject = pod
		return e
	}
	for name, c := range map[string]struct {
		events []timeline.Event
		want   float64 // seconds after the fault, or 0 if not recorded
	}{
		"it reports sealed":        {drained, 12.1},
		"another pod is sealed":    {slices.Insert(slices.Clone(drained), 3, of("vault-1")), 12.1},
		"it is only silent":        {slices.Delete(slices.Clone(drained), 3, 4), 12.2},
		"silent, and then sealed":  {slices.Insert(slices.Clone(drained), 3, podEvent(timeline.Seal, 11, "unreachable")), 12.1},
		"it was never seen to end": {slices.Delete(slices.Clone(drained), 3, 5), 0},
		"the pod is there still":   {drained[:5], 0},
		"no events":                {nil, 0},
	} {
		at, recorded := ended(c.events, "vault-0", noon, after(30))
		if recorded != (c.want != 0) || recorded && !at.Equal(after(c.want)) {
			t.Errorf("%s: %s (%t), want %.1f s after the fault", name, trial.Clock(at), recorded, c.want)
		}
	}
}

func TestTheMomentsOfAFault(t *testing.T) {
	f := &tenantLoad{r: &conformance.Case{Budget: 8 * time.Second}}
	res := trial.Result{At: noon, Hit: after(1), Ending: after(15), Undone: after(16), End: after(30), Events: drained, Phases: report.Phases{Elected: new(1500.0)}}
	late := res
	late.Phases.Elected = new(14_000.0)
	for name, c := range map[string]struct {
		kind string
		res  trial.Result
		want []float64 // seconds after the fault
	}{
		"a kill":                       {killActive, res, []float64{0}},
		"a cut":                        {cutZone, res, []float64{0, 15}},
		"a drain":                      {drainNode, res, []float64{0, 12.1}},
		"a drain of a standby":         {drainNode, trial.Result{At: noon, End: after(30), Events: drained}, []float64{0, 12.1}},
		"a drain with a late election": {drainNode, late, []float64{0}},
	} {
		got, err := f.moments(schedule.Step{Kind: c.kind, Target: "vault-0"}, c.res)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		same := slices.EqualFunc(got, c.want, func(m moment, seconds float64) bool { return m.at.Equal(after(seconds)) })
		if !same || got[0].budget != 8*time.Second || len(got) > 1 && c.kind == drainNode && got[1].budget != shutdownBudget {
			t.Errorf("%s: %+v, want moments at %v s", name, got, c.want)
		}
	}
	blind := res
	blind.Events = nil
	if _, err := f.moments(schedule.Step{Kind: drainNode, Target: "vault-0"}, blind); err == nil || !strings.Contains(err.Error(), "the time at which Vault in the evicted pod vault-0 stopped was not recorded") {
		t.Errorf("a drain without events: %v", err)
	}
}
