package promisecheck

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// circumstances apply from 30 s to 80 s, which is longer than every bound. An empty status leaves the result to the state.
var circumstances = map[string]struct {
	apply func(record) record
	want  report.PromiseStatus
}{
	"observed":   {func(r record) record { return r }, ""},
	"unobserved": {func(r record) record { return r.unobserved(30, 80) }, report.NotVerified},
	"obstacle":   {func(r record) record { return r.suspend(30, 80, "routing").suspend(30, 80, "re-unseal") }, report.Held},
}

func TestOnlyGoodAndExemptPodStatesAreHeld(t *testing.T) {
	const held, violated, unverified = report.Held, report.Violated, report.NotVerified
	seals := [4][2]string{{"unsealed"}, {"sealed"}, {"sealed", timeline.NotInitialized}, {unreachable}}
	healthy := newRecord().restart(10, "b", 1)
	process := func(r record, id string) record { return r.at(30, timeline.Process, "a", id) }
	for container, c := range map[string]struct {
		record record
		want   [4]report.PromiseStatus // in the order of seals
	}{
		"no pod":       {process(healthy, unreachable), [4]report.PromiseStatus{held, violated, violated, held}},
		"not started":  {process(healthy, ""), [4]report.PromiseStatus{held, violated, violated, held}},
		"terminating":  {process(healthy, "first").detail(timeline.Terminating), [4]report.PromiseStatus{held, held, held, held}},
		"unchanged":    {healthy, [4]report.PromiseStatus{held, violated, violated, unverified}},
		"killed":       {process(healthy, "first").detail(timeline.Exited), [4]report.PromiseStatus{held, violated, violated, held}},
		"first start":  {process(healthy, "new"), [4]report.PromiseStatus{held, violated, violated, held}},
		"failed start": {process(healthy, "new").detail(timeline.Exited), [4]report.PromiseStatus{held, violated, violated, violated}},
		"second start": {process(process(healthy, "new"), "newer"), [4]report.PromiseStatus{held, violated, violated, violated}},
	} {
		for i, seal := range seals {
			r := c.record.at(30, timeline.Seal, "a", seal[0]).detail(seal[1]).at(80, timeline.Seal, "a", "unsealed")
			for name, during := range circumstances {
				got, want := Reunseal(during.apply(r).until(100)), cmp.Or(during.want, c.want[i])
				if got.Status != want {
					t.Errorf("%s, %s, %s: %s; want %s", container, seal, name, got, want)
				}
			}
		}
	}
}

func TestOnlyGoodAndExemptRoutingStatesAreHeld(t *testing.T) {
	roles := []string{"active", "standby", "sealed", unreachable}
	endpoints := []string{"a", "b", "c", "10.0.0.9"}
	for assignment := range 4 * 4 * 4 {
		r := newRecord().failover(10, "b")
		var assigned, active []string
		for i, pod := range endpoints[:3] {
			role := roles[assignment>>(2*i)%4]
			r = r.at(30, timeline.Leader, pod, role)
			assigned = append(assigned, role)
			if role == "active" {
				active = append(active, pod)
			}
		}
		for subset := range 1 << len(endpoints) {
			var routed []string
			for i, endpoint := range endpoints {
				if subset&(1<<i) != 0 {
					routed = append(routed, endpoint)
				}
			}
			ofState := report.Violated
			if len(active) == 0 || len(active) == 1 && slices.Equal(routed, active) {
				ofState = report.Held
			}
			for name, during := range circumstances {
				got, _ := Routing(during.apply(r).route(30, strings.Join(routed, ",")).failover(80, "b").until(100))
				if want := cmp.Or(during.want, ofState); got.Status != want {
					t.Errorf("roles %s, endpoints %s, %s: %s; want %s", assigned, routed, name, got, want)
				}
			}
		}
	}
}
