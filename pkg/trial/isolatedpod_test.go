package trial

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// vault-0 is isolated until 10 s, and vault-1 is active from 0 s.
func TestOperationsServedByIsolatedPod(t *testing.T) {
	start := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	alone := Isolation{Pod: "vault-0", From: start, Until: start.Add(10 * time.Second), End: start.Add(30 * time.Second)}
	op := func(route, pod string, after time.Duration, outcome history.Outcome) probe.Operation {
		return probe.Operation{Route: route, Kind: history.Write, Pod: pod, Call: start.Add(after).UnixNano(), Outcome: outcome}
	}
	const service = probe.RouteService
	for name, c := range map[string]struct {
		ops            []probe.Operation
		own, evaluated int
	}{
		"nothing":                        {nil, 0, 0},
		"the successor":                  {[]probe.Operation{op(service, "vault-1", time.Second, history.OK)}, 0, 1},
		"the pod itself":                 {[]probe.Operation{op(service, "vault-0", time.Second, history.OK)}, 1, 1},
		"before the successor":           {[]probe.Operation{op(service, "vault-0", -time.Second, history.OK)}, 0, 0},
		"when it may be active again":    {[]probe.Operation{op(service, "vault-0", time.Minute, history.OK)}, 0, 0},
		"responses without a pod name":   {[]probe.Operation{op(service, "", time.Second, history.OK)}, 0, 0},
		"direct request, no response":    {[]probe.Operation{op(service, "", time.Second, history.OK), op("vault-0", "", time.Second, history.Unknown)}, 0, 1},
		"direct request, served":         {[]probe.Operation{op(service, "", time.Second, history.OK), op("vault-0", "", time.Second, history.OK)}, 1, 1},
		"direct request, forwarded":      {[]probe.Operation{op("vault-0", "", 11*time.Second, history.OK)}, 0, 0},
		"direct request to another pod":  {[]probe.Operation{op("vault-1", "", time.Second, history.OK)}, 0, 0},
		"named, no direct response":      {[]probe.Operation{op(service, "vault-0", time.Second, history.OK), op("vault-0", "", time.Second, history.Unknown)}, 1, 2},
		"the successor and the pod":      {[]probe.Operation{op(service, "vault-1", time.Second, history.OK), op("vault-0", "vault-0", time.Second, history.OK)}, 1, 2},
		"forwarded to the pod":           {[]probe.Operation{op("vault-2", "vault-0", time.Second, history.OK)}, 1, 1},
		"served after the isolation":     {[]probe.Operation{op("vault-0", "vault-0", 11*time.Second, history.OK)}, 1, 1},
		"only a direct request succeeds": {[]probe.Operation{op("vault-0", "vault-0", time.Second, history.OK)}, 1, 1},
	} {
		if own, evaluated := alone.Own(c.ops); len(own) != c.own || evaluated != c.evaluated {
			t.Errorf("%s: the pod served %d of %d operations, want %d of %d", name, len(own), evaluated, c.own, c.evaluated)
		}
	}
}

// A request waits in the socket of a frozen pod, which can forward it when it resumes.
func TestResponseAfterTheIsolationNeedsAName(t *testing.T) {
	until := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	alone := Isolation{Pod: "vault-0", From: until.Add(-time.Minute), Until: until, End: until.Add(time.Minute)}
	for servedBy, want := range map[string]int{"": 0, "vault-1": 0, "vault-0": 1} {
		pending := probe.Operation{Route: "vault-0",
			Kind: history.Read, Pod: servedBy, Outcome: history.OK, Call: until.Add(-time.Second).UnixNano(), Return: until.Add(time.Second).UnixNano()}
		if own, _ := alone.Own([]probe.Operation{pending}); len(own) != want {
			t.Errorf("served by %q: %d responses are attributed to the pod, want %d", servedBy, len(own), want)
		}
	}
}

func TestAStarvedLeaderMayServeReadsWhileItsFaultLasts(t *testing.T) {
	undone := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	starved, stopped := (&fault.StarvedCPU{}).Kind(), (&fault.ProcessStop{}).Kind()
	for name, c := range map[string]struct {
		fault, servedBy string
		after           time.Duration
		evaluated       int
	}{
		"during the fault":                {starved, "vault-0", -30 * time.Second, 0},
		"an unnamed pod":                  {starved, "", -30 * time.Second, 0},
		"an unnamed pod, during a freeze": {stopped, "", -30 * time.Second, 1},
		"another pod":                     {starved, "vault-1", -30 * time.Second, 1},
		"before the fault":                {starved, "vault-0", -2 * time.Minute, 1},
		"after the step-down":             {starved, "vault-0", 4 * time.Second, 1},
		"another degradation":             {"slow-disk", "vault-0", -30 * time.Second, 1},
	} {
		at := undone.Add(c.after).UnixNano()
		read := history.Op{Kind: history.Read, Pod: c.servedBy, Outcome: history.OK, Call: at, Return: at + 1}
		kept := history.WithoutResumed([]history.Op{read}, []timeline.Event{
			{At: undone.Add(-time.Minute), Kind: timeline.Fault, Value: "injected", Detail: c.fault + " of vault-0"},
			{At: undone.Add(-40 * time.Second), Kind: timeline.Fault, Value: "recovered", Detail: "pod-delete of vault-2"},
			{At: undone, Kind: timeline.Fault, Value: "recovered", Detail: c.fault + " of vault-0"},
		})
		if len(kept) != c.evaluated {
			t.Errorf("%s: %d reads are evaluated, want %d", name, len(kept), c.evaluated)
		}
	}
}

// The trial and the history must tolerate the same responses.
func TestOnlyAResumedLeaderMayServeReadsBriefly(t *testing.T) {
	undone := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	freeze := (&fault.ProcessStop{}).Kind()
	for name, c := range map[string]struct {
		fault string
		kind  history.Kind
		after time.Duration
		want  int
	}{
		"a queued read":               {freeze, history.Read, -time.Second, 0},
		"a read before it steps down": {freeze, history.Read, time.Second, 0},
		"a later read":                {freeze, history.Read, 4 * time.Second, 1},
		"a queued write":              {freeze, history.Write, -time.Second, 1},
		"a read after a partition":    {"partition", history.Read, time.Second, 1},
	} {
		res := Result{Kind: c.fault, Active: "vault-0", At: undone.Add(-time.Minute), Undone: undone}
		call := undone.Add(c.after)
		op := history.Op{Kind: c.kind, Pod: "vault-0", Outcome: history.OK, Call: call.UnixNano(), Return: call.Add(time.Second).UnixNano()}
		own, _ := res.Isolation(res.At, undone.Add(time.Minute)).Own([]probe.Operation{{Route: "vault-0", Op: op}})
		kept := history.WithoutResumed([]history.Op{op}, []timeline.Event{
			{At: res.At, Kind: timeline.Fault, Value: "injected", Detail: c.fault + " of vault-0"},
			{At: undone, Kind: timeline.Fault, Value: "recovered", Detail: c.fault + " of vault-0"},
		})
		if len(own) != c.want || len(kept) != c.want {
			t.Errorf("%s: the trial counts %d responses and the history %d, want %d", name, len(own), len(kept), c.want)
		}
	}
}
