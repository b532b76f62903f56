package promisecheck

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func wantPromise(t *testing.T, got report.Promise, status report.PromiseStatus, text string) {
	t.Helper()
	if got.Status != status {
		t.Errorf("%s is %s, want %s", got.Name, got, status)
	}
	if !strings.Contains(got.String(), text) {
		t.Errorf("%s is %s, want the text %q", got.Name, got, text)
	}
}

func TestRouting(t *testing.T) {
	healthy := newRecord().failover(10, "b")
	// b fails at 20 s and keeps its label.
	failed := healthy.elect(20, "c").at(20, timeline.Leader, "b", "unreachable").route(20, "b,c")
	hidden := healthy.at(20, timeline.Leader, "b", unreachable).elect(50, "b")
	for second := 21.0; second < 50; second++ {
		hidden = hidden.at(second, timeline.Operation, "write", "")
	}
	for name, c := range map[string]struct {
		record record
		want   report.PromiseStatus
		text   string
	}{
		"followed":      {healthy, report.Held, "through 1 failover (bound 8s)"},
		"one never led": {healthy.failover(20, "a"), report.Held, "2 failovers (bound 8s); c never led"},
		"no failover":   {newRecord().served(5), report.NotVerified, "no failover"},
		"no record":     {record{}, report.NotVerified, "no restart and no fault"},
		"no client":     {newRecord().elect(10, "b").route(11, "b"), report.NotVerified, "no failover"},
		"slow election": {healthy.elect(20, "").failover(90, "c"), report.Held, "2 failovers"},
		"a standby for 33 s": {healthy.route(20, "b,c").route(53, "b"), report.Violated,
			"pod b was active, but Service vault-active routed to b and c and the active label was on b and c, for 33s from 12:00:20 UTC (bound 8s)"},
		"a standby within the bound": {healthy.route(20, "b,c").route(28, "b"), report.Held, ""},
		"never corrected":            {healthy.elect(20, "c"), report.Violated, "routed to b"},
		"flapping": {healthy.route(20, "a,b").route(24, "b").route(25, "a,b").route(29, "b").route(30, "a,b").route(34, "b"),
			report.Violated, "for 12s"},
		"two separate lapses":       {healthy.route(20, "a,b").route(26, "b").route(50, "a,b").route(56, "b"), report.Held, ""},
		"a failed pod":              {failed.route(50, "c").served(51), report.Held, "2 failovers"},
		"a failed pod for too long": {failed.route(60, "c"), report.Violated, "(bound 32s)"},
		"a slow readiness probe":    {healthy.route(20, "").route(50, "b"), report.Held, ""},
		"an empty Service":          {healthy.route(20, ""), report.Violated, "routed to no pod"},
		"only measured": {failed.suspend(19, 70, "routing").route(100, "c").served(101), report.Held,
			"through 1 failover (bound 8s); out of reach: 1 failover"},
		"only a measured failover": {newRecord().suspend(9, 70, "routing").failover(10, "b").route(10.7, "a").route(71, "b").served(72),
			report.NotVerified, "no failover"},
		"followed while the fault is undone": {newRecord().suspend(9, 70, "routing").elect(10, "b").route(69, "b").served(69.5),
			report.NotVerified, "no failover"},
		"not corrected after the undo":   {failed.suspend(19, 70, "routing"), report.Violated, "from 12:01:10 UTC (bound 45s)"},
		"wrong again after the recovery": {healthy.suspend(15, 20, "routing").route(30, "a,b").route(45, "b"), report.Violated, "(bound 8s)"},
		"another promise is suspended":   {healthy.suspend(15, 70, "re-unseal").route(20, "a"), report.Violated, ""},
		"wrong when the run ends":        {healthy.route(197, "a"), report.NotVerified, "the run ended"},
		"overload explains it": {healthy.route(20, "a").at(21, timeline.Contention, "", "7").route(32, "b"),
			report.NotVerified, "overloaded"},
		"overload does not explain it": {healthy.route(20, "a").at(21, timeline.Contention, "", "7").route(53, "b"), report.Violated, ""},
		"a Service for all pods": {healthy.at(0, timeline.Service, "vault", timeline.AllPods).at(0, timeline.Endpoints, "vault", "a,b,c"),
			report.Held, ""},
		"such a Service lacks the leader": {healthy.at(0, timeline.Service, "vault", timeline.AllPods).at(0, timeline.Endpoints, "vault", "a"),
			report.Violated, "Service vault routed to a,"},
		"two active pods": {healthy.at(20, timeline.Leader, "c", "active").route(20, "b,c").failover(74, "b"), report.Violated,
			"pods b and c were active at once, and Service vault-active routed to b and c"},
		"a second active Service": {healthy.at(0, timeline.Service, "ui", timeline.ActiveOnly).at(0, timeline.Endpoints, "ui", "a"),
			report.Violated, "Service ui routed to a"},
		"a stray slice":                    {healthy.route(20, "a,b").detail("old"), report.Violated, "through EndpointSlice old"},
		"alternating defects":              {failed.route(40, "").route(60, "b").route(80, "c"), report.Violated, "for 40s"},
		"a leader that only clients reach": {hidden, report.NotVerified, "could not observe"},
		"a missing permission":             {healthy.at(0, timeline.Unverifiable, "routing", "cannot watch"), report.NotVerified, "cannot watch"},
	} {
		t.Run(name, func(t *testing.T) {
			got, _ := Routing(c.record.until(200))
			wantPromise(t, got, c.want, c.text)
		})
	}
}

func TestRoutingNamesOnlyExistingPodsThatNeverLed(t *testing.T) {
	healthy := newRecord().failover(10, "b")
	for name, r := range map[string]record{
		"every pod led":       healthy.failover(20, "c"),
		"the pod was removed": healthy.at(20, timeline.Process, "c", unreachable),
	} {
		if got, _ := Routing(r.until(200)); !strings.HasSuffix(got.String(), "(bound 8s)") {
			t.Errorf("%s: routing is %s", name, got)
		}
	}
}

func TestRoutingIsPendingUntilAViolationIsProven(t *testing.T) {
	for _, c := range []struct {
		contention string
		end        float64
		want       bool
	}{{"1", 17, true}, {"1", 19, false}, {"4", 19, true}, {"7", 25, true}, {"7", 28, false}} {
		events := newRecord().elect(10, "b").at(11, timeline.Contention, "", c.contention).until(c.end)
		if _, got := Routing(events); got != c.want {
			t.Errorf("%+v: pending is %t", c, got)
		}
	}
	if _, pending := Routing(newRecord().failover(10, "b").until(12)); pending {
		t.Error("correct routing is pending")
	}
}
