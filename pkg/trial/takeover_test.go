package trial

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// killed returns a trial in which vault-0 was killed and unsealed after the given delay, and the given pods became
// active some seconds later.
func killed(vault target.Traits, back time.Duration, active ...string) Result {
	at := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	event := func(after time.Duration, kind timeline.Kind, pod, value string) timeline.Event {
		return timeline.Event{At: at.Add(after), Kind: kind, Subject: pod, Value: value}
	}
	events := []timeline.Event{
		event(-time.Second, timeline.Leader, "vault-0", "active"), event(0, timeline.Leader, "vault-0", "unreachable"),
		event(0, timeline.Seal, "vault-0", "unreachable"), event(back/2, timeline.Leader, "vault-0", "sealed"), event(back/2, timeline.Seal, "vault-0", "sealed"), event(back, timeline.Seal, "vault-0", "unsealed"),
	}
	for i, pod := range active {
		events = append(events, event(back+time.Duration(i+8)*time.Second, timeline.Leader, pod, "active"))
	}
	end := at.Add(time.Minute + back)
	return Result{
		ID: "RES-02#1", Kind: "process-kill", Target: "vault-0", Active: "vault-0", Vault: vault, At: at, Ending: at.Add(time.Second), End: end,
		Events: events, Phases: probe.Phases(events, probe.Hit{At: at, Until: end, Active: "vault-0"}),
	}
}

func TestTookOver(t *testing.T) {
	chart := target.Traits{Product: target.ProductVault, PerformanceMultiplier: 5}
	quick, alone := chart, chart
	quick.PerformanceMultiplier, alone.Standalone = 1, true
	cutOff := killed(quick, time.Second, "vault-0") // stepped down and was briefly unreachable, but never sealed
	cutOff.Events = slices.DeleteFunc(cutOff.Events, func(e timeline.Event) bool { return e.Kind == timeline.Seal && e.Value == "sealed" })
	cutOff.Ending = cutOff.At.Add(25 * time.Second)
	forgotten := killed(chart, 3*time.Second, "vault-0")
	forgotten.Events = nil
	for name, c := range map[string]struct {
		res          Result
		want         string
		allReelected bool
	}{
		"a standby":                             {killed(chart, 3*time.Second, "vault-1"), "", false},
		"a standby, and it again":               {killed(chart, 3*time.Second, "vault-1", "vault-0"), "", false},
		"no pod":                                {killed(chart, 3*time.Second), "no pod became active after RES-02#1 (process-kill of vault-0); want a standby to take over from vault-0", false},
		"itself, back before an election":       {killed(chart, 3*time.Second, "vault-0"), "only vault-0 itself became active again", true},
		"itself, away for long":                 {killed(chart, 40*time.Second, "vault-0"), "while that pod is down, which it was for 40s", false},
		"itself, away for long for this raft":   {killed(quick, 12*time.Second, "vault-0"), "while that pod is down, which it was for 12s", false},
		"itself, after it was cut off":          {cutOff, "while that pod is down, which it was for 25s", false},
		"itself, and there is no other":         {killed(alone, 3*time.Second, "vault-0"), "", false},
		"one whose events are not kept so long": {forgotten, "", false},
	} {
		err := TookOver(c.res)
		testutil.WantError(t, name, err, c.want)
		if isReelected(err) != c.allReelected || conformance.IsFailure(err) != (c.want != "" && !c.allReelected) {
			t.Errorf("%s: %v, want it left to other trials: %t", name, err, c.allReelected)
		}
	}
}

// A pod that returns quickly can be reelected legitimately, which proves neither a failover nor a defect.
func TestReelectionIsEvaluatedAcrossTrials(t *testing.T) {
	again := TookOver(killed(target.Traits{PerformanceMultiplier: 5}, 3*time.Second, "vault-0"))
	other := errors.New("no operation succeeded")
	for name, c := range map[string]struct {
		asked   int
		trials  []error
		more    bool
		want    string
		neither bool // inconclusive
	}{
		"one of five":                {5, []error{nil, again, nil, nil, nil}, false, "", false},
		"the only one":               {1, []error{again}, true, "only vault-0", true},
		"then a standby":             {1, []error{again, nil}, false, "", false},
		"four times":                 {1, []error{again, again, again, again}, false, "no standby took over in any of 4 trials", true},
		"every time":                 {5, []error{again, again, again, again, fmt.Errorf("step 5: %w", again)}, false, "in any of 5 trials", true},
		"fewer than requested":       {5, []error{nil, again}, true, "", false},
		"something else is bad":      {2, []error{again, other}, false, "no operation succeeded", false},
		"with something else":        {2, []error{nil, JoinErrors([]error{again, other})}, false, "no operation succeeded", false},
		"with an inconclusive error": {2, []error{nil, JoinErrors([]error{again, new(conformance.Case).ObservationError(other)})}, false, "no operation succeeded", true},
		"as one of two findings":     {2, []error{nil, JoinErrors([]error{again, nil})}, false, "", false},
	} {
		bad := slices.DeleteFunc(slices.Clone(c.trials), func(err error) bool { return err == nil })
		if got := enough(bad, len(c.trials), c.asked); got == c.more {
			t.Errorf("%s: enough trials: %t, want %t", name, got, !c.more)
		}
		err := summarizeTrials(bad, len(c.trials))
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if conformance.IsFailure(err) != (c.want != "" && !c.neither) {
			t.Errorf("%s: IsFailure(%v) is %t", name, err, conformance.IsFailure(err))
		}
	}
}

func TestPodThatRegainsItsLock(t *testing.T) {
	consul := target.Traits{Storage: "consul", HAStorage: "consul", Replicas: 2}
	deployment := consul
	deployment.Deployment = true
	for name, c := range map[string]struct {
		vault    target.Traits
		earlier  string // the active pod before vault-0
		downtime time.Duration
		want     string
		fails    bool
	}{
		"a standby has held the lock": {consul, "vault-1", 3 * time.Second, "", false},
		"no standby has held it":      {consul, "vault-0", 3 * time.Second, "only vault-0", false},
		"the lock stayed free":        {consul, "vault-1", 5 * time.Minute, "while that pod is down", true},
		"a Deployment":                {deployment, "vault-1", 3 * time.Second, "only vault-0", false},
		"Raft":                        {target.Traits{HAStorage: "raft"}, "vault-1", 3 * time.Second, "only vault-0", false},
	} {
		log := timeline.New(nil)
		for _, pod := range []string{c.earlier, "vault-0"} {
			log.Append(timeline.Event{Kind: timeline.Leader, Subject: pod, Value: "active"})
		}
		res := killed(c.vault, c.downtime, "vault-0")
		res.lockMoved = lockHasMoved(c.vault, log)
		err := TookOver(res)
		testutil.WantError(t, name, err, c.want)
		if conformance.IsFailure(err) != c.fails {
			t.Errorf("%s: %v, want a failure: %t", name, err, c.fails)
		}
	}
}
