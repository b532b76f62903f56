package resilience

import (
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

func TestRefusedWrites(t *testing.T) {
	elected := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	refusal := errors.New("local node not active but active cluster node not found")
	for name, c := range map[string]struct {
		attempts []attempt
		want     string
	}{
		"refused":         {[]attempt{{elected.Add(time.Second), refusal}}, ""},
		"before it":       {[]attempt{{elected.Add(-time.Second), nil}, {elected.Add(time.Second), refusal}}, ""},
		"acknowledged":    {[]attempt{{elected.Add(time.Second), refusal}, {elected.Add(1500 * time.Millisecond), nil}}, "vault-0, isolated from the majority, acknowledged a write at 12:00:01.500, 1.5s after"},
		"nothing tried":   {nil, "cannot verify"},
		"tried before it": {[]attempt{{elected.Add(-time.Second), refusal}}, "cannot verify"},
	} {
		err := mismatch(c.attempts, beRejectedAfterElection(&conformance.Case{}, "vault-0", elected))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestNoneAcknowledged(t *testing.T) {
	elected := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	op := func(route, pod string, after time.Duration, outcome history.Outcome) probe.Operation {
		return probe.Operation{Route: route, Kind: history.Write, Pod: pod, Call: elected.Add(after).UnixNano(), Outcome: outcome}
	}
	const service = probe.RouteService
	res := trial.Result{
		Active: "vault-0", At: elected.Add(-3 * time.Second), Phases: report.Phases{Elected: new(3000.0)},
		Ending: elected.Add(5 * time.Second), End: elected.Add(30 * time.Second),
	}
	fine := []probe.Operation{
		op(service, "vault-0", -time.Millisecond, history.OK), op(service, "vault-1", time.Second, history.OK),
		op(service, "vault-0", time.Second, history.Fail), op(service, "vault-0", time.Second, history.Unknown), op(service, "vault-0", time.Minute, history.OK),
	}
	r := &conformance.Case{}
	if err := mismatch(fine, haveNoneServedByOldLeader(r, res)); err != nil {
		t.Error(err)
	}
	split := op(service, "vault-0", 1200*time.Millisecond, history.OK)
	err := mismatch(append(fine[:5:5], split), haveNoneServedByOldLeader(r, res))
	if err == nil || !strings.Contains(err.Error(), "acknowledged a request (write) at 12:00:01.200, 1.2s after") {
		t.Errorf("a split brain: %v", err)
	}
	// By default, responses do not name their pod, so they prove nothing about it.
	unnamed := []probe.Operation{op(service, "", time.Second, history.OK)}
	if err := mismatch(unnamed, haveNoneServedByOldLeader(r, res)); err == nil || conformance.IsFailure(err) {
		t.Errorf("responses without a pod name: %v, want inconclusive", err)
	}
	if err := mismatch(append(unnamed, op("vault-0", "", time.Second, history.Unknown)), haveNoneServedByOldLeader(r, res)); err != nil {
		t.Errorf("a direct request got no response: %v", err)
	}
	if err := mismatch(append(unnamed, op("vault-0", "", time.Second, history.OK)), haveNoneServedByOldLeader(r, res)); !conformance.IsFailure(err) {
		t.Errorf("a direct write was acknowledged: %v", err)
	}
	// Standbys may serve reads by design, but not writes.
	res.Vault.StandbyReads = true
	read := split
	read.Kind = history.Read
	if err := mismatch(append(fine[:5:5], read), haveNoneServedByOldLeader(r, res)); err != nil {
		t.Errorf("a read by a standby that serves them: %v", err)
	}
	if err := mismatch(append(fine[:5:5], split), haveNoneServedByOldLeader(r, res)); !conformance.IsFailure(err) {
		t.Errorf("a write by a standby that serves reads: %v", err)
	}
}

func TestReelected(t *testing.T) {
	elected := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	leader := func(pod, value string, after time.Duration) timeline.Event {
		return timeline.Event{Kind: timeline.Leader, Subject: pod, Value: value, At: elected.Add(after)}
	}
	res := trial.Result{Active: "vault-0", End: elected.Add(time.Minute), Events: []timeline.Event{
		leader("vault-0", "active", -time.Minute), leader("vault-1", "active", 0), leader("vault-0", "standby", 10*time.Second),
	}}
	if got := reelected(res, elected); !got.Equal(res.End) {
		t.Errorf("a pod that stays standby counts as active again at %v", got)
	}
	res.Events = append(res.Events, leader("vault-0", "active", 20*time.Second))
	if got := reelected(res, elected); !got.Equal(elected.Add(20 * time.Second)) {
		t.Errorf("active again at %v, want 20 s after the election", got)
	}
}

func TestPartitionNeedsAMajorityOutside(t *testing.T) {
	state := func(name, zone string) target.PodState {
		return target.PodState{Zone: zone, Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}}
	}
	r := &conformance.Case{}
	three := []target.PodState{state("vault-0", "a"), state("vault-1", "b"), state("vault-2", "c")}
	if f, err := trial.Partition(r, three, three[0], partitionLifetime); err != nil || f.Target() != "a (vault-0)" {
		t.Errorf("fault %v (%v)", f, err)
	}
	same := []target.PodState{state("vault-0", "a"), state("vault-1", "a"), state("vault-2", "c")}
	if _, err := trial.Partition(r, same, same[0], partitionLifetime); err == nil {
		t.Error("a zone with the majority of pods is cut off")
	}
	nowhere := []target.PodState{state("vault-0", "")}
	if _, err := trial.Partition(r, nowhere, nowhere[0], partitionLifetime); err == nil {
		t.Error("a pod without zone is cut off")
	}
}
