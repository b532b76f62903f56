package judge

import (
	"fmt"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// replay is the state of a run at one point of its record.
type replay struct {
	promise report.PromiseName
	events  []timeline.Event
	now     time.Time
	// latest has the last value of each subject, by kind.
	latest map[timeline.Kind]map[string]string
	// faults counts the faults in effect that suspend the promise.
	faults int
}

// each calls visit for every event, which must be in time order. The state during the call is the one that held for
// elapsed before the event.
func (r *replay) each(visit func(e timeline.Event, elapsed time.Duration)) {
	r.latest = map[timeline.Kind]map[string]string{}
	for i, e := range r.events {
		if i == 0 {
			r.now = e.At
		}
		visit(e, e.At.Sub(r.now))
		if r.latest[e.Kind] == nil {
			r.latest[e.Kind] = map[string]string{}
		}
		r.now, r.latest[e.Kind][e.Subject] = e.At, e.Value
		if e.Kind == timeline.Seal && e.Detail == timeline.NotInitialized {
			r.latest[e.Kind][e.Subject] = e.Detail
		}
		if r.concerns(e, timeline.Suspended) {
			r.faults++
		} else if r.concerns(e, timeline.Resumed) {
			r.faults--
		}
	}
}

func (r *replay) concerns(e timeline.Event, kind timeline.Kind) bool {
	return e.Kind == kind && e.Subject == string(r.promise)
}

// subjects returns, in order, the subjects of a kind that have a value.
func (r *replay) subjects(kind timeline.Kind, value string) (names []string) {
	for name, has := range r.latest[kind] {
		if has == value {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// bound returns 0 if the record states none.
func (r *replay) bound(name string) time.Duration {
	bound, _ := time.ParseDuration(r.latest[timeline.Bound][name])
	return bound
}

// unverifiable returns why the record cannot prove the promise, or "".
func (r *replay) unverifiable() string {
	if len(r.latest[timeline.Bound]) == 0 {
		return "the run recorded no restart and no fault"
	}
	return r.latest[timeline.Unverifiable][string(r.promise)]
}

// lapse is a period in which the promised state did not hold. length excludes its interruptions.
type lapse struct {
	what, leader string
	from, to     time.Time
	length       time.Duration
	bound        time.Duration
}

// extend adds the time since the last event.
func (l *lapse) extend(r *replay, elapsed time.Duration) {
	l.length, l.to = l.length+elapsed, r.now.Add(elapsed)
}

// explainedBy reports whether the lapse might be within its bound on a machine without this contention.
func (l *lapse) explainedBy(contention float64) bool {
	return float64(l.length) <= float64(l.bound)*probe.Slowdown(contention)
}

// result reports the lapses that exceed their bounds as findings of a check. bound names the main one.
func (r *replay) result(lapses []*lapse, bound, check string, finding report.Finding) report.Promise {
	p := report.Promise{Name: r.promise, BoundMS: float64(r.bound(bound).Milliseconds())}
	for _, l := range lapses {
		p.LongestMS = max(p.LongestMS, float64(l.length.Milliseconds()))
		if l.length <= l.bound || l.bound == 0 { // a program without the built-in checks has no bounds
			continue
		}
		v := report.Violation{At: l.from, Check: check, Finding: finding}
		v.Observed = []string{fmt.Sprintf("%s, for %s from %s (bound %s)", l.what, rounded(l.length), clock(l.from), l.bound)}
		contention := probe.Contention(r.events, l.from, l.to)
		if l.explainedBy(contention) {
			v.Unjudged = fmt.Sprintf("the machine was overloaded (contention %.1f): run again with less load on it", contention)
		}
		p.Violations = append(p.Violations, v)
	}
	return p
}

func rounded(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }
