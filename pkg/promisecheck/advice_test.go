package promisecheck

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// wantFix checks the fix of a promise's first violation. An empty want means that the check's own fix applies.
func wantFix(t *testing.T, p report.Promise, want string) {
	t.Helper()
	if len(p.Violations) == 0 {
		t.Fatalf("%s is %s, want a violation", p.Name, p)
	}
	var got string
	if advice := p.Violations[0].Advice; advice != nil {
		got = advice.Fix
	}
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("the fix is %q, want %q", got, want)
	}
}

// exitsWhileSealed ends the unsealed container of pod a at 30 s, and each of the next four after 10 s.
func exitsWhileSealed(cause string) record {
	r := newRecord().at(30, timeline.Exit, "a", "").detail("first")
	for second := 30.0; second < 70; second += 10 {
		id := fmt.Sprint(second)
		r = r.at(second, timeline.Process, "a", id).at(second, timeline.Seal, "a", "sealed").
			at(second+9, timeline.Seal, "a", unreachable).at(second+9, timeline.Exit, "a", cause).detail(id)
	}
	return r
}

func TestTheFixOfASealedPodFollowsItsRestarts(t *testing.T) {
	// The probe ends a frozen Vault, which the poll notices only after the next one has started.
	frozen := newRecord().restart(30, "a", 60).at(31, timeline.Exit, "a", timeline.LivenessProbe).detail("first")
	neverListens := newRecord().starts(32, 42, 52).at(51, timeline.Exit, "a", timeline.StartupProbe).detail("42")
	for name, c := range map[string]struct {
		record    record
		text, fix string
	}{
		"a liveness probe": {exitsWhileSealed(timeline.LivenessProbe), "its liveness probe restarted it 4 times",
			"Make the liveness probe succeed on a sealed Vault"},
		"OOM kills":            {exitsWhileSealed(timeline.OOMKill), "ran out of memory 4 times", "Raise the memory limit"},
		"an unknown cause":     {exitsWhileSealed(""), "its container restarted 4 times", "the events of pod a"},
		"a slow start":         {neverListens, "its startup probe restarted it once", "Give it more time"},
		"a restart before all": {frozen, "pod a stayed sealed", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := Reunseal(c.record.until(200))
			wantPromise(t, p, report.Violated, c.text)
			wantFix(t, p, c.fix)
		})
	}
}

func TestTheFixOfAnEmptyPodFollowsItsSettings(t *testing.T) {
	empty := newRecord().at(20, timeline.Seal, "a", "sealed").detail(timeline.NotInitialized)
	joins := func(hosts string) record { return empty.at(0, timeline.Setting, timeline.SettingRetryJoin, hosts) }
	for want, r := range map[string]record{
		"Find out why pod a lost its data":                empty,
		"Keep Vault's data on a PVC.":                     empty.at(0, timeline.Setting, timeline.SettingDataClaim, ""),
		"is on a PVC (volume data), so find what cleared": empty.at(0, timeline.Setting, timeline.SettingDataClaim, "data"),
		"Add a retry_join block":                          joins(""),
		"leads only to the pod itself (a.vault-internal)": joins("a.vault-internal"),
		"itself (127.0.0.1 and HOSTNAME.vault-internal)":  joins("127.0.0.1,HOSTNAME.vault-internal"),
		"already has b.vault-internal: read":              joins("a.vault-internal,b.vault-internal"),
	} {
		t.Run(want, func(t *testing.T) { wantFix(t, Reunseal(r.until(200)), want) })
	}
}

// secondCluster empties pod c, and initializes it again at 20 s.
func secondCluster(r record) record {
	return r.at(0, timeline.Cluster, "a", "one").at(0, timeline.Cluster, "b", "one").
		at(15, timeline.Seal, "c", "sealed").detail(timeline.NotInitialized).
		at(20, timeline.Cluster, "c", "two").at(20, timeline.Leader, "c", "active")
}

func TestTheFixOfWrongRoutingFollowsTheLabelsAndTheSelector(t *testing.T) {
	healthy := newRecord().failover(10, "b")
	endpoints := func(pods string) record { return healthy.at(20, timeline.Endpoints, "vault-active", pods) }
	selector := func(r record) record { return r.at(0, timeline.Selector, "vault-active", "app=other") }
	unlabeled := endpoints("a,b").at(20, timeline.Label, "a", "absent").at(20, timeline.Label, "b", "absent")
	for name, c := range map[string]struct {
		record record
		fix    string
	}{
		"no new label":           {healthy.elect(20, "c"), "Pod c did not get the active label"},
		"a stale label":          {healthy.route(20, "a,b"), "so has another pod"},
		"not Ready":              {endpoints(""), "why pod b was no endpoint"},
		"a wide selector":        {endpoints("a,b"), "why Service vault-active kept a"},
		"no label is used":       {unlabeled, "the readiness probe must exclude"},
		"no pod matches":         {selector(endpoints("")), "has app=other, which matches no pod"},
		"one pod matches":        {selector(endpoints("")).detail("a"), "which matches a."},
		"a former leader":        {healthy.at(20, timeline.Leader, "c", "active"), "did not step down"},
		"a second cluster":       {secondCluster(healthy), "Pod c started without data, and was initialized with a second cluster ID"},
		"another Vault's leader": {endpoints("b,other-0"), "only this Vault's pods have"},
		"a stray slice too":      {selector(endpoints("a").detail("old")), "EndpointSlice old"},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := Routing(c.record.until(200))
			wantFix(t, p, c.fix)
		})
	}
	p, _ := Routing(selector(newRecord()).until(200))
	wantPromise(t, p, report.NotVerified, "the selector of Service vault-active has app=other, which matches no pod")
}

func TestTheFixOfLostWritesFollowsTheClusterIDsAndIndexes(t *testing.T) {
	var run Run
	run.Tell(secondCluster(newRecord()).until(200))
	wantFix(t, writes(run.Events, new(Judge(t.Context(), run))), "runs `vault operator init`")

	run, err := Read(filepath.Join(records, "older-volumes"))
	if err != nil {
		t.Fatal(err)
	}
	wantFix(t, writes(run.Events, new(Judge(t.Context(), run))), "restored")
}
