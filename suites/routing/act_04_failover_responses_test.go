package routing

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func answer(pod string, call, ret float64, outcome history.Outcome) history.Op {
	return history.Op{Kind: history.Read, Key: "k1", Pod: pod, Call: sec(call).UnixNano(), Return: sec(ret).UnixNano(), Outcome: outcome}
}

// served returns an operation that was scheduled and completed at the given seconds.
func served(pod string, due, at float64, ok bool) timeline.Event {
	return timeline.Event{At: sec(due), Kind: timeline.Operation, Subject: "read", Value: pod, OK: ok, LatencyMS: (at - due) * 1000}
}

// takeover returns a failover from a to b at 10 s. Pod a is unreachable from 9 s and a standby from 20 s.
func takeover() []timeline.Event {
	return []timeline.Event{
		leader("a", "active", 0), leader("b", "standby", 0), leader("a", "unreachable", 9), leader("b", "active", 10), leader("a", "standby", 20),
	}
}

func TestOnlyActiveAnswered(t *testing.T) {
	for name, c := range map[string]struct {
		op   timeline.Event
		want string
	}{
		"the active":                     {served("a", 5, 5.1, true), ""},
		"the new active":                 {served("b", 11, 11.1, true), ""},
		"just before its sample arrived": {served("b", 9.9, 9.96, true), ""},
		"a slow answer across it":        {served("a", 8.9, 10.5, true), ""},
		"unreachable, no pod active":     {served("a", 9.4, 9.49, true), ""},
		"a failure of a standby":         {served("b", 5, 5.1, false), ""},
		"a pod never seen":               {served("c", 9.2, 9.3, true), ""},
		"a standby":                      {served("b", 5, 5.1, true), ", although since 12:00:05.000 it had reported standby, while a was active"},
		"long before its sample":         {served("b", 9.4, 9.5, true), "had reported standby, while no pod was active"},
		"a standby again":                {served("a", 30, 30.1, true), "pod a served"},
		"out of reach, another active":   {served("a", 12, 12.1, true), "had reported unreachable, while b was active"},
		"a pod never seen, other active": {served("c", 12, 12.1, true), "it had reported no status, while b was active"},
	} {
		events := append(takeover(), c.op)
		from, to := loadPeriod(events)
		err := mismatch(t, probe.Route(events, "vault-active", from, to).Strays, haveNoInactiveResponder())
		testutil.WantError(t, name, err, c.want)
	}
}

func TestFailoversIn(t *testing.T) {
	if n := failoversIn(takeover()); n != 1 {
		t.Errorf("%d failovers, want 1", n)
	}
	restarted := []timeline.Event{leader("a", "active", 0), leader("a", "unreachable", 1), leader("a", "active", 2)}
	if n := failoversIn(restarted); n != 0 {
		t.Errorf("%d failovers of a pod to itself, want none", n)
	}
}

func TestBudgetsKept(t *testing.T) {
	fault := func(id string, outage, budget float64) report.Fault {
		return report.Fault{ID: id, Check: "RES-01", Kind: "pod-delete", Target: "vault-0", OutageMS: outage, BudgetMS: budget}
	}
	starved := fault("RES-01#3", 9000, 2500)
	starved.Unjudged = "the prober itself was late"
	for name, c := range map[string]struct {
		faults []report.Fault
		want   string
	}{
		"not evaluated":                {[]report.Fault{starved}, "but the timing is unreliable"},
		"another one is not evaluated": {[]report.Fault{starved, fault("RES-01#4", 2600, 2500)}, "Vault was unavailable for 2600 ms after RES-01#4"},
		"left out":                     {[]report.Fault{starved, fault("RES-01#1", 900, 2500), fault("RES-01#2", 900, 2500)}, ""},
		"kept":                         {[]report.Fault{fault("RES-01#1", 2500, 2500)}, ""},
		"no budget":                    {[]report.Fault{fault("ACT-08#1", 60000, 0)}, ""},
		"over":                         {[]report.Fault{fault("RES-01#1", 100, 2500), fault("RES-01#2", 2600, 2500)}, "Vault was unavailable for 2600 ms after RES-01#2"},
	} {
		err := mismatch(t, c.faults, meetTheirBudgets(&conformance.Case{}, target.Traits{}))
		if err != nil && conformance.IsFailure(err) == (name == "not evaluated") {
			t.Errorf("%s: %v, want only an unreliable timing to be inconclusive", name, err)
		}
		testutil.WantError(t, name, err, c.want)
	}
}

// By default, responses do not name their pod. A success while no pod was active still fails the check.
func TestResponsesWithoutPodNamesAreEvaluated(t *testing.T) {
	stepDown := []timeline.Event{leader("a", "active", 0), leader("b", "standby", 0), leader("a", "standby", 9), leader("b", "active", 12)}
	for name, c := range map[string]struct {
		op   timeline.Event
		want string
	}{
		"a pod was active":  {served("", 5, 5.1, true), ""},
		"it waited for one": {served("", 10, 12.1, true), ""},
		"no pod was active": {served("", 10, 10.1, true), "scheduled for 12:00:10.000 succeeded at 12:00:10."},
	} {
		events := append(stepDown[:4:4], c.op)
		from, to := loadPeriod(events)
		seen := probe.Route(events, "vault-active", from, to)
		err := mismatch(t, seen.Strays, haveNoInactiveResponder())
		testutil.WantError(t, name, err, c.want)
		if seen.Unnamed != 1 {
			t.Errorf("%s: %d responses name no pod, want 1", name, seen.Unnamed)
		}
	}
	if err := mismatch(t, []history.Anomaly{}, haveNoStaleRead()); err != nil {
		t.Error(err)
	}
	if err := mismatch(t, []history.Anomaly{{Text: "a read of k1 gave version 3"}}, haveNoStaleRead()); err == nil || !strings.Contains(err.Error(), "1 reads returned stale data") {
		t.Errorf("a stale read: %v", err)
	}
}

// A standby may serve reads if it is designed to. Only the active pod may serve writes.
func TestReadsByStandbysThatServeThem(t *testing.T) {
	reads := target.Traits{Product: target.ProductOpenBao, StandbyReads: true}
	stray := func(operation string, status ...string) []probe.Answer {
		return []probe.Answer{{Pod: "b", Operation: operation, Said: status}}
	}
	for name, c := range map[string]struct {
		strays []probe.Answer
		traits target.Traits
		want   int
	}{
		"a read":                          {stray("read", "standby"), reads, 0},
		"a read that is to be passed on":  {stray("read", "standby"), target.Traits{}, 1},
		"a write":                         {stray("write", "standby"), reads, 1},
		"a read by one that was sealed":   {stray("read", "standby", "sealed"), reads, 1},
		"a read by one that was replaced": {stray("read", "unreachable"), reads, 1},
		"a read by one that has no name":  {[]probe.Answer{{Operation: "read"}}, reads, 0},
		"a write by one that has no name": {[]probe.Answer{{Operation: "write"}}, reads, 1},
	} {
		if left := withoutStandbyReads(c.strays, c.traits); len(left) != c.want {
			t.Errorf("%s: %d strays are left, want %d", name, len(left), c.want)
		}
	}
}
