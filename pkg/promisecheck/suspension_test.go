package promisecheck

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// suspendFor is suspend for the pods, which are separated by commas.
func (r record) suspendFor(pods string, from, to float64, promise report.PromiseName) record {
	return r.at(from, timeline.Suspended, string(promise), "fault").detail(pods).
		at(to, timeline.Resumed, string(promise), "fault").detail(pods)
}

func TestAFaultExcusesOnlyItsPodsFromUnsealing(t *testing.T) {
	sealed := newRecord().restart(30, "a", 50)
	for name, c := range map[string]struct {
		record record
		want   report.PromiseStatus
	}{
		"its pod":                  {sealed.suspendFor("a,b", 20, 75, report.Reunseal), report.Held},
		"another pod":              {sealed.suspendFor("b", 20, 75, report.Reunseal), report.Violated},
		"its pod, but too briefly": {sealed.suspendFor("a", 20, 40, report.Reunseal).suspendFor("b", 10, 90, report.Reunseal), report.Violated},
		"a record without pods":    {sealed.suspend(20, 75, "re-unseal"), report.Held},
	} {
		t.Run(name, func(t *testing.T) { wantPromise(t, Reunseal(c.record.until(200)), c.want, "") })
	}
}

func TestAStaleLabelSuspendsRoutingOnlyIfItsPodMatters(t *testing.T) {
	late := newRecord().elect(30, "b").route(90, "b").served(91)
	for name, c := range map[string]struct {
		record record
		want   report.PromiseStatus
	}{
		"a standby, and clients follow":      {newRecord().failover(30, "b").suspendFor("c", 20, 89, report.Routing), report.Held},
		"a standby, and they do not":         {late.suspendFor("c", 20, 89, report.Routing), report.Violated},
		"the active pod":                     {late.suspendFor("a", 20, 89, report.Routing), report.NotVerified},
		"a standby that then becomes active": {late.suspendFor("b", 20, 89, report.Routing), report.NotVerified},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := Routing(c.record.until(200))
			wantPromise(t, p, c.want, "")
		})
	}
}
