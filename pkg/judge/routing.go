package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/english"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// RoutingLost is the finding of a Service that does not follow the active pod.
var RoutingLost = report.Finding{Cause: "routing-does-not-follow-leader", Advice: &report.Advice{
	Rank: 2, Problem: "The Service does not follow the active pod",
	Mend: "Check that Vault's service account may patch its pods, that nothing else sets the active label, " +
		"and that the Service selects that label and no particular pod.",
}}

// Routing evaluates that, while there is a leader, the active Service points nowhere else for longer than a bound.
// Responses cannot show this, because a standby forwards requests and returns the leader's headers. pending means that
// routing is wrong at the end of the record, but not yet for long enough to prove a violation.
func Routing(events []timeline.Event) (p report.Promise, pending bool) {
	r := &replay{promise: report.Routing, events: events}
	var lapses, current []*lapse
	open := map[[2]string]*lapse{}  // by Service and bound
	recovering := map[string]bool{} // the Services that have been wrong since routing was suspended
	r.each(func(_ timeline.Event, elapsed time.Duration) {
		current = current[:0]
		leader := r.leader()
		for _, service := range slices.Sorted(maps.Keys(r.latest[timeline.Service])) {
			bound := r.misrouted(service, leader)
			recovering[service] = r.faults > 0 || recovering[service] && (bound != "" || !r.onlyLabeled(leader))
			if bound == "" || r.faults > 0 {
				continue
			} else if recovering[service] {
				bound = timeline.BoundRecovery
			}
			// Routing that flaps is one lapse, until it has been correct for as long as it may be wrong.
			key := [2]string{service, bound}
			l := open[key]
			if l == nil || r.now.Sub(l.to) > r.bound(timeline.BoundWrongPod) || l.leader != leader {
				l = &lapse{leader: leader, from: r.now, bound: r.bound(bound)}
				open[key], lapses = l, append(lapses, l)
			}
			if l.length <= l.bound {
				l.what = r.describeRouting(service, leader)
			}
			l.extend(r, elapsed)
			current = append(current, l)
		}
	})
	// The margin on the contention keeps later samples from casting doubt on a violation.
	pending = slices.ContainsFunc(current, func(l *lapse) bool { return l.explainedBy(1.5 * probe.Contention(events, l.from, l.to)) })
	p = r.result(lapses, timeline.BoundWrongPod, "ACT-04", RoutingLost)
	followed, suspended := failovers(events)
	held := fmt.Sprintf("clients followed the active pod through %s (bound %s)", english.Count(followed, "failover"), r.bound(timeline.BoundWrongPod))
	if suspended > 0 {
		p.OutOfReach = []string{english.Count(suspended, "failover") + " while a fault froze the labels"}
	}
	unverified := r.unverifiable()
	if pending {
		unverified = cmp.Or(unverified, "the run ended before the Service followed the active pod")
	} else if followed == 0 {
		unverified = cmp.Or(unverified, "clients followed no failover")
	}
	return conclude(p, held, unverified), pending
}

// leader returns the active pod, or "" unless there is exactly one.
func (r *replay) leader() string {
	if active := r.subjects(timeline.Leader, "active"); len(active) == 1 {
		return active[0]
	}
	return ""
}

func (r *replay) endpoints(service string) []string {
	return strings.FieldsFunc(r.latest[timeline.Endpoints][service], func(c rune) bool { return c == ',' })
}

// misrouted returns the bound that applies to the routing of a Service, or "" if that is correct or there is no leader.
func (r *replay) misrouted(service, leader string) string {
	routed := r.endpoints(service)
	others := slices.DeleteFunc(slices.Clone(routed), func(pod string) bool {
		return pod == leader || r.latest[timeline.Service][service] == timeline.AllPods
	})
	switch {
	case leader == "":
		return ""
	case slices.ContainsFunc(others, func(pod string) bool { return r.latest[timeline.Leader][pod] != "unreachable" }):
		return timeline.BoundWrongPod
	case len(others) > 0:
		return timeline.BoundFailedPod
	case !slices.Contains(routed, leader): // the leader's readiness probe decides how long this lasts
		return timeline.BoundRecovery
	}
	return ""
}

func (r *replay) describeRouting(service, leader string) string {
	pods := func(names []string) string { return cmp.Or(strings.Join(names, " and "), "no pod") }
	text := fmt.Sprintf("pod %s was active, but Service %s routed to %s", leader, service, pods(r.endpoints(service)))
	if r.latest[timeline.Service][service] == timeline.ActiveOnly && !r.onlyLabeled(leader) {
		text += " and the active label was on " + pods(r.subjects(timeline.Label, "true"))
	}
	return text
}

func (r *replay) onlyLabeled(pod string) bool {
	return slices.Equal(r.subjects(timeline.Label, "true"), []string{pod})
}

// failovers counts the changes of the leader that clients followed: a request succeeded while the Service routed only to
// the new leader. Those during a fault that suspends routing are counted apart, because its undo may be what moved the
// clients.
func failovers(events []timeline.Event) (followed, suspended int) {
	r := &replay{promise: report.Routing, events: events}
	last, waiting := "", false
	r.each(func(e timeline.Event, _ time.Duration) {
		leader := r.leader()
		if leader != "" && leader != last {
			last, waiting = leader, last != ""
		}
		routed := func(service string) bool { return r.misrouted(service, leader) == "" }
		switch {
		case !waiting:
		case r.faults > 0:
			suspended, waiting = suspended+1, false
		case e.Kind == timeline.Operation && e.OK && leader != "" &&
			slices.ContainsFunc(r.subjects(timeline.Service, timeline.ActiveOnly), routed):
			followed, waiting = followed+1, false
		}
	})
	return followed, suspended
}
