package resilience

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var drained = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func sealEvent(pod, value string, after time.Duration) timeline.Event {
	return timeline.Event{Kind: timeline.Seal, Subject: pod, Value: value, At: drained.Add(after)}
}

func TestWithoutQuorum(t *testing.T) {
	calm := []timeline.Event{
		sealEvent("vault-0", "unsealed", -time.Minute), sealEvent("vault-1", "unsealed", -time.Minute), sealEvent("vault-2", "unsealed", -time.Minute),
		sealEvent("vault-0", "unreachable", time.Second), sealEvent("vault-0", "sealed", 9*time.Second), sealEvent("vault-0", "unsealed", 10*time.Second),
	}
	with := func(more ...timeline.Event) []timeline.Event {
		all := append(calm[:len(calm):len(calm)], more...)
		timeline.Sort(all)
		return all
	}
	for name, c := range map[string]struct {
		events []timeline.Event
		want   time.Duration
	}{
		"one at a time":          {calm, 0},
		"two at a time":          {with(sealEvent("vault-1", "unreachable", 5*time.Second)), 5 * time.Second},
		"a missed answer":        {with(sealEvent("vault-1", "unreachable", 5*time.Second), sealEvent("vault-1", "unsealed", 5500*time.Millisecond)), 500 * time.Millisecond},
		"lost to the end":        {with(sealEvent("vault-1", "sealed", 20*time.Second), sealEvent("vault-2", "sealed", 22*time.Second)), 8 * time.Second},
		"lost from before":       {calm[:1], 30 * time.Second},
		"what comes after it":    {with(sealEvent("vault-1", "sealed", time.Minute), sealEvent("vault-2", "sealed", time.Minute)), 0},
		"sealed is not unsealed": {with(sealEvent("vault-2", "sealed", 8*time.Second)), 2 * time.Second},
	} {
		got, observed := withoutQuorum(c.events, 2, drained, drained.Add(30*time.Second))
		if got != c.want || !observed {
			t.Errorf("%s: %s without quorum (observed %v), want %s", name, got, observed, c.want)
		}
	}
	if _, observed := withoutQuorum(nil, 2, drained, drained.Add(time.Minute)); observed {
		t.Error("without any event the quorum counts as seen")
	}
}

func TestKeptQuorum(t *testing.T) {
	res := trial.Result{ID: "RES-03#2", Kind: "node-drain", Target: "n1"}
	if err := keptQuorum(unresponsiveTolerance, 2, 3, res); err != nil {
		t.Error(err)
	}
	err := keptQuorum(unresponsiveTolerance+time.Second, 2, 3, res)
	if err == nil || !strings.Contains(err.Error(), "for 4s during RES-03#2 (node-drain of n1): fewer than 2 of 3 pods") {
		t.Errorf("a lost quorum: %v", err)
	}
}

func TestTimeoutsOnAnOverloadedMachineDoNotProveALostQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		detail     string
		contention float64
		excused    bool
	}{
		"timeouts, overloaded": {probe.NoResponse, 20, true},
		"timeouts, calm":       {probe.NoResponse, 1, false},
		"refused, overloaded":  {"connection refused", 20, false},
	} {
		silent := sealEvent("vault-1", "unreachable", time.Second)
		silent.Detail = c.detail
		res := trial.Result{At: drained, End: drained.Add(30 * time.Second), Contention: c.contention, Events: []timeline.Event{
			sealEvent("vault-1", "unsealed", -time.Minute), sealEvent("vault-2", "unsealed", -time.Minute), silent,
		}}
		err := unlessOnlyTimeouts(&conformance.Case{}, res, 2, errors.New("quorum was lost"))
		if conformance.IsOverloaded(err) != c.excused || conformance.IsFailure(err) == c.excused {
			t.Errorf("%s: got %v, want excused=%t", name, err, c.excused)
		}
	}
}

// A standby's drain that causes an election would otherwise be grouped with the drains of the active pod, whose
// budget allows an outage of several seconds.
func TestDrainingAStandbyMustNotCauseAnElection(t *testing.T) {
	res := trial.Result{ID: "RES-03#1", Kind: "node-drain", Target: "n2", Active: "vault-0", At: drained}
	if err := checkNoElection("vault-1", res); err != nil {
		t.Error(err)
	}
	res.Phases.Elected = new(1800.0)
	err := checkNoElection("vault-1", res)
	if err == nil || !strings.Contains(err.Error(), "draining standby vault-1 (node-drain of n2, RES-03#1) made the active pod vault-0 lose leadership: raft elected a leader again 1.8s later") {
		t.Errorf("an election after the drain of a standby: %v", err)
	}
}

func TestPodsOnSameNode(t *testing.T) {
	on := func(pod, node string) target.PodState {
		return target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod}, Spec: corev1.PodSpec{NodeName: node}}}
	}
	states := []target.PodState{on("vault-0", "a"), on("vault-1", "b"), on("vault-2", "a")}
	if got := podsOnSameNode("vault-0", states); !slices.Equal(got, []string{"vault-0", "vault-2"}) {
		t.Errorf("a drain of the node of vault-0 takes %v", got)
	}
}

func TestDrainsOfTheActivePodAreEvaluatedSeparately(t *testing.T) {
	took := func(active bool, length time.Duration) trial.Result {
		res := trial.Result{ID: "RES-03#1", Outage: probe.Window{Start: drained, End: drained.Add(length)}}
		if active {
			res.Phases.Elected = new(800.0)
		}
		return res
	}
	var results []trial.Result
	for range 40 { // enough to put one drain of the active pod above the overall 95th percentile
		results = append(results, took(false, 0))
	}
	r := &conformance.Case{Budget: 2 * time.Second}
	if err := mismatch(append(results[:40:40], took(true, time.Second)), stayWithinBudgetByRole(r)); err != nil {
		t.Error(err)
	}
	if err := mismatch(append(results[:40:40], took(true, 9*time.Second)), stayWithinBudgetByRole(r)); err == nil || !strings.Contains(err.Error(), "lasted 9s") {
		t.Errorf("one drain of the active took 9 s: %v", err)
	}
	if err := mismatch([]trial.Result{took(true, 0), took(false, 3*time.Second)}, stayWithinBudgetByRole(r)); err == nil {
		t.Error("the drain of a standby took 3 s and passes")
	}
}

func TestThePodToDrainMustBeThere(t *testing.T) {
	r := &conformance.Case{Target: &target.Target{}}
	states := []target.PodState{{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "vault-0"}, Spec: corev1.PodSpec{NodeName: "n7"}}}}
	if f, err := drainOf(r, "vault-0", states); err != nil || f.Target() != "n7" {
		t.Errorf("fault %v (%v), want a drain of n7", f, err)
	}
	if _, err := drainOf(r, "vault-9", states); err == nil || errors.Is(err, target.ErrNoActive) {
		t.Errorf("a pod that is gone: %v", err)
	}
}

func TestLoadingLeaderIsNotALostQuorum(t *testing.T) {
	event := func(kind timeline.Kind, pod, value, detail string, seconds time.Duration) timeline.Event {
		return timeline.Event{Kind: kind, Subject: pod, Value: value, Detail: detail, At: drained.Add(seconds * time.Second)}
	}
	for name, c := range map[string]struct {
		role, failure, peer string
		want                time.Duration
	}{
		"loading":               {"standby", probe.NoResponse, "knows vault-1", 0},
		"not elected":           {"standby", probe.NoResponse, "knows no active", 6 * time.Second},
		"crashed while loading": {"standby", "connection refused", "knows vault-1", 6 * time.Second},
		"frozen active pod":     {"active", probe.NoResponse, "knows vault-1", 6 * time.Second},
	} {
		events := withoutLoading([]timeline.Event{
			sealEvent("vault-1", "unsealed", 0), sealEvent("vault-2", "unsealed", 0),
			event(timeline.Leader, "vault-1", c.role, "", 1),
			event(timeline.Leader, "vault-1", "unreachable", c.failure, 2),
			event(timeline.Seal, "vault-1", "unreachable", c.failure, 2),
			event(timeline.Leader, "vault-2", "standby", c.peer, 3),
			sealEvent("vault-1", "unsealed", 8*time.Second),
		})
		if got, _ := withoutQuorum(events, 2, drained, drained.Add(time.Minute)); got != c.want {
			t.Errorf("%s: %s without quorum, want %s", name, got, c.want)
		}
	}
}
