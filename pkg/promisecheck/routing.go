package promisecheck

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// RoutingLost is the finding of a Service that does not follow the active pod.
var RoutingLost = report.Finding{Cause: "routing-does-not-follow-leader", Advice: &report.Advice{
	Rank: 2, Problem: "The Service does not follow the active pod",
	Fix: "Check that Vault's service account may patch its pods, that nothing else sets the active label, " +
		"and that the Service selects that label and no particular pod.",
}}

// StraySlice returns the fix for wrong endpoints in EndpointSlices that do not follow the selector of their Service.
func StraySlice(names string) string {
	return "Kubernetes does not maintain EndpointSlice " + names + " from a selector. " +
		"Delete it, or fix the script or the controller that writes these endpoints."
}

// misrouting is a period in which a Service does not follow one leader. Routing that flaps is one such period, until it
// has been correct for as long as it may be wrong.
type misrouting struct {
	leader string
	until  time.Time
	lapses map[string]*lapse // by bound
}

// routing evaluates the routing promise.
type routing struct {
	replay
	// current are the lapses that have lasted until now.
	lapses, current []*lapse
	open            map[string]*misrouting // by Service
	// recovering has the Services that have been wrong since routing was suspended.
	recovering map[string]bool
	// written is the time of the latest acknowledged write, unless the role of a pod has changed since.
	written time.Time
	// secondCluster is secondClusterAdvice, which reads the entire record.
	secondCluster func() *report.Advice
}

// Routing evaluates that every active Service routes only to the one active pod, except for a bounded time. Responses
// cannot show this, because a standby forwards requests and returns the leader's headers. pending means that routing is
// wrong at the end of the record, but not yet for long enough to prove a violation.
func Routing(events []timeline.Event) (p report.Promise, pending bool) {
	r := &routing{
		promise: report.Routing, events: events,
		open: map[string]*misrouting{}, recovering: map[string]bool{},
		secondCluster: sync.OnceValue(func() *report.Advice { return secondClusterAdvice(events) }),
	}
	led := map[string]bool{}
	r.each(func(e timeline.Event, elapsed time.Duration) {
		r.current = r.current[:0]
		for _, service := range slices.Sorted(maps.Keys(r.latest[timeline.Service])) {
			r.count(service, elapsed)
		}
		if e.Kind == timeline.Leader {
			r.written = time.Time{}
			led[e.Subject] = led[e.Subject] || e.Value == "active"
		} else if e.Kind == timeline.Operation && e.Subject == string(history.Write) && e.OK {
			r.written = e.At
		}
	})
	pending = slices.ContainsFunc(r.current, func(l *lapse) bool { return l.undecided(events) })
	p, unverified := r.result(r.lapses, timeline.BoundWrongPod, "ACT-04")
	followed, suspended := failovers(events)
	held := fmt.Sprintf("clients followed the active pod through %s (bound %s)",
		english.Count(followed, "failover"), r.bound(timeline.BoundWrongPod))
	neverLed := slices.DeleteFunc(slices.Sorted(maps.Keys(led)), func(pod string) bool {
		return led[pod] || r.value(timeline.Process, pod) == unreachable // a Deployment's pods get new names
	})
	if len(neverLed) > 0 { // not in OutOfReach, which the summary may only count
		held += "; " + english.List(neverLed) + " never led"
	}
	if suspended > 0 {
		p.OutOfReach = []string{english.Count(suspended, "failover") + " while a fault froze the labels"}
	}
	if pending {
		unverified = cmp.Or(unverified, "the run ended before the Service followed the active pod")
	} else if followed == 0 {
		unverified = cmp.Or(unverified, "clients followed no failover") + emptySelectors(events)
	}
	return conclude(p, held, unverified), pending
}

// standing defines the good state of a Service, and lists the exemptions.
func (r *routing) standing(service string, elapsed time.Duration) standing {
	switch {
	case r.suspended():
		return exempt // a fault prevents label updates
	case r.outdated():
		return unobserved
	case r.follows(service):
		return good
	case len(r.subjects(timeline.Leader, "active")) > 0:
		return wrong
	case r.now.Add(elapsed).Sub(r.written) < resolution:
		return unobserved // a leader acknowledges writes, but the run cannot identify it
	}
	return exempt // no pod is active, during an election or while the new leader loads
}

// count adds the time since the last event to the lapses of a Service.
func (r *routing) count(service string, elapsed time.Duration) {
	state := r.standing(service, elapsed)
	leader := r.leader()
	if r.suspended() {
		r.recovering[service] = true
	} else if state == good && r.noneLabeledBut(leader) {
		r.recovering[service] = false
	}
	if state == good || state == exempt {
		return
	}
	m := r.open[service]
	if m == nil || r.now.Sub(m.until) > r.bound(timeline.BoundWrongPod) || leader != "" && leader != m.leader {
		m = &misrouting{leader: leader, lapses: map[string]*lapse{}}
		r.open[service] = m
	}
	m.until = r.now.Add(elapsed)
	bound := r.boundFor(service, state)
	if m.lapses[bound] == nil {
		m.lapses[bound] = &lapse{subject: "the pods of Service " + service, from: r.now, bound: r.bound(bound)}
		r.lapses = append(r.lapses, m.lapses[bound])
	}
	l := m.lapses[bound]
	if state == wrong {
		r.current = append(r.current, l)
		if l.length <= l.bound {
			l.what, l.finding = r.describe(service)
		}
	}
	l.extend(&r.replay, state, elapsed)
}

// boundFor returns the bound for a Service that is not known to follow the leader.
func (r *routing) boundFor(service string, state standing) string {
	responds := func(pod string) bool {
		role := r.value(timeline.Leader, pod)
		// An address without a pod is usually that of a deleted one.
		return role != unreachable && net.ParseIP(pod) == nil
	}
	others := r.otherEndpoints(service)
	switch {
	case r.recovering[service]:
		return timeline.BoundRecovery
	case state == unobserved, slices.ContainsFunc(others, responds):
		return timeline.BoundWrongPod
	case len(others) > 0, r.leader() == "": // a second active pod steps down when its lock expires
		return timeline.BoundFailedPod
	}
	return timeline.BoundRecovery // the leader's readiness probe decides how long this lasts
}

// leader returns the active pod, or "" unless there is exactly one.
func (r *replay) leader() string {
	if active := r.subjects(timeline.Leader, "active"); len(active) == 1 {
		return active[0]
	}
	return ""
}

func (r *replay) endpoints(service string) []string {
	return strings.FieldsFunc(r.value(timeline.Endpoints, service), func(c rune) bool { return c == ',' })
}

// otherEndpoints returns the endpoints that a Service must not have: all except one active pod.
func (r *replay) otherEndpoints(service string) []string {
	if r.value(timeline.Service, service) == timeline.AllPods {
		return nil
	}
	routed := r.endpoints(service)
	active := slices.IndexFunc(routed, func(pod string) bool { return r.value(timeline.Leader, pod) == "active" })
	if active < 0 {
		return routed
	}
	return slices.Delete(routed, active, active+1)
}

// follows reports whether exactly one pod is active, and a Service routes to it and to nothing that it must not.
func (r *replay) follows(service string) bool {
	return slices.Contains(r.endpoints(service), r.leader()) && len(r.otherEndpoints(service)) == 0
}

func (r *routing) describe(service string) (string, report.Finding) {
	if r.readinessExplains(service) {
		return r.describeReadiness(service)
	}
	text := "pod " + r.leader() + " was active, but"
	if r.leader() == "" {
		text = "pods " + podList(r.subjects(timeline.Leader, "active")) + " were active at once, and"
	}
	why, finding := r.explain(service)
	return fmt.Sprintf("%s Service %s routed to %s%s", text, service, podList(r.endpoints(service)), why), finding
}

func (r *replay) noneLabeledBut(pod string) bool {
	return !slices.ContainsFunc(r.subjects(timeline.Label, "true"), func(labeled string) bool { return labeled != pod })
}

// failovers counts the changes of the leader that clients followed: a request succeeded while the Service routed only to
// the new leader. Those during a fault that suspends routing are counted separately, because its undo may be what moved the
// clients.
func failovers(events []timeline.Event) (followed, suspended int) {
	r := &replay{promise: report.Routing, events: events}
	var last string
	var waiting bool
	r.each(func(e timeline.Event, _ time.Duration) {
		leader := r.leader()
		if leader != "" && leader != last {
			waiting = last != ""
			last = leader
		}
		switch {
		case !waiting:
		case r.suspended():
			suspended++
			waiting = false
		case e.Kind == timeline.Operation && e.OK &&
			slices.ContainsFunc(r.subjects(timeline.Service, timeline.ActiveOnly), r.follows):
			followed++
			waiting = false
		}
	})
	return followed, suspended
}
