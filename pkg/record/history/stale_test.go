package history

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

func event(kind timeline.Kind, pod, value string, at int64) timeline.Event {
	return timeline.Event{Kind: kind, Subject: pod, Value: value, At: time.Unix(0, at*ms)}
}

func TestStale(t *testing.T) {
	ops := []Op{write("a", 0, 1, 0, 1, OK), write("b", 1, 2, 20, 22, OK)}
	with := func(op Op) []Op { return append(ops[:2:2], op) }
	// vault-1 was cut off, and vault-0 took over.
	events := []timeline.Event{
		event(timeline.Leader, "vault-1", "active", -50), event(timeline.Leader, "vault-0", "standby", -50),
		event(timeline.Leader, "vault-1", "unreachable", 5), event(timeline.Leader, "vault-0", "active", 15),
	}
	const stale = "a read of k served by vault-1 at 00:00:00.040 returned version 1, although vault-0 had completed a write with version 2 8ms before the read started; "
	for name, c := range map[string]struct {
		ops    []Op
		events []timeline.Event
		want   string
	}{
		"fresh":                 {with(read("b", 2, 30, 40)), events, ""},
		"while writing":         {with(read("a", 1, 21, 40)), events, ""},
		"by one cut off":        {with(read("a", 1, 30, 40)), events, stale + "the pod had reported itself as unreachable since 00:00:00.005, and vault-0 had been active since 00:00:00.015"},
		"by one still active":   {with(read("a", 1, 30, 40)), events[:1], stale + "the pod had reported itself as active since 23:59:59.950, and no other pod was active"},
		"pods were not sampled": {with(read("a", 1, 30, 40)), nil, stale + "the pod's role at that time is unknown, and no other pod was active"},
		"a read without answer": {with(Op{Kind: Read, Key: "k", Call: 30 * ms, Return: 40 * ms, Outcome: Unknown}), events, ""},
		"older than a read":     {append(with(read("b", 2, 21, 22)), read("a", 1, 30, 40))[2:], events, "vault-1 had completed a read with version 2"},
		"gone":                  {with(read("", 0, 30, 40)), events, "returned version 0, although vault-0"},
	} {
		checkAnomaly(t, name, Stale(c.ops, c.events), c.want)
	}
}

func TestOneCluster(t *testing.T) {
	one := []timeline.Event{event(timeline.Cluster, "vault-0", "c1", 0), event(timeline.Cluster, "vault-1", "c1", 1), event(timeline.Cluster, "vault-1", "", 2)}
	found, seen := Clusters(one)
	checkAnomaly(t, "one cluster", found, "")
	if seen != 2 {
		t.Errorf("seen %d answers, want 2", seen)
	}
	found, _ = Clusters(append(one, event(timeline.Cluster, "vault-2", "c2", 5)))
	checkAnomaly(t, "two clusters", found, "reported 2 cluster IDs, want one for the whole run: c1 reported by vault-0 since 00:00:00.000, c2 reported by vault-2 since 00:00:00.005")
	if _, seen := Clusters(nil); seen != 0 {
		t.Errorf("got %d responses, want none", seen)
	}
}

func TestRaftGoesForward(t *testing.T) {
	good := []timeline.Event{
		event(timeline.Index, "vault-0", "10", 0), event(timeline.Index, "vault-1", "7", 1), event(timeline.Index, "vault-0", "10", 2),
		event(timeline.Index, "vault-1", "none", 3), event(timeline.Index, "vault-1", "9", 4),
	}
	found, seen := Indexes(good)
	checkAnomaly(t, "forward", found, "")
	if seen != 4 {
		t.Errorf("seen %d answers, want 4", seen)
	}
	back := append(good, event(timeline.Index, "vault-1", "8", 6), event(timeline.Index, "vault-1", "9", 7))
	if found, _ = Indexes(back); len(found) != 0 {
		t.Errorf("a Vault that has just taken a snapshot: %v", found)
	}
	found, _ = Indexes(append(back, event(timeline.Seal, "vault-1", "sealed", 5)))
	checkAnomaly(t, "back", found, "the applied Raft index of vault-1 decreased from 9 (00:00:00.004) to 8 (00:00:00.006)")
	found, _ = Terms([]timeline.Event{event(timeline.Term, "vault-0", "4", 9), event(timeline.Term, "vault-0", "5", 3), event(timeline.Term, "vault-1", "1", 10)})
	checkAnomaly(t, "an earlier term", found, "the Raft term of vault-0 decreased from 5 (00:00:00.003) to 4 (00:00:00.009)")
}
