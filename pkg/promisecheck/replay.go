package promisecheck

import (
	"cmp"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// unreachable is the role and the seal state of a pod that does not respond, and the process of one that does not exist.
const unreachable = "unreachable"

// resolution is the longest regular interval between two observations of a pod.
const resolution = 2 * time.Second

// replay is the state of a run at one point of its record.
type replay struct {
	promise report.PromiseName
	events  []timeline.Event
	now     time.Time
	// latest has the last event of each subject, by kind.
	latest map[timeline.Kind]map[string]timeline.Event
	// suspensions are the faults in effect that suspend the promise.
	suspensions []suspension
	// gapEnd is the end of the latest period in which the prober took no samples.
	gapEnd time.Time
	// pods caches vaultPods.
	pods map[string]bool
}

// each calls visit for every event, which must be in time order. The state during the call is the one that held for
// elapsed before the event.
func (r *replay) each(visit func(e timeline.Event, elapsed time.Duration)) {
	r.latest = map[timeline.Kind]map[string]timeline.Event{}
	for _, e := range r.events {
		r.now = cmp.Or(r.now, e.At)
		if r.now.Before(r.gapEnd) && r.gapEnd.Before(e.At) {
			visit(timeline.Event{At: r.gapEnd}, r.gapEnd.Sub(r.now))
			r.now = r.gapEnd
		}
		visit(e, e.At.Sub(r.now))
		r.now = e.At
		if r.latest[e.Kind] == nil {
			r.latest[e.Kind] = map[string]timeline.Event{}
		}
		r.latest[e.Kind][e.Subject] = e
		switch {
		case r.concerns(e, timeline.Suspended):
			r.suspensions = append(r.suspensions, suspensionOf(e))
		case r.concerns(e, timeline.Resumed):
			r.resume(e)
		case e.Kind == timeline.Gap && e.End().Sub(e.At) > resolution:
			r.gapEnd = timeline.Later(r.gapEnd, e.End())
		}
		if r.promise == report.Routing && e.Kind != timeline.Operation {
			r.widenSuspensions()
		}
	}
}

func (r *replay) value(kind timeline.Kind, subject string) string {
	return r.latest[kind][subject].Value
}

// outdated reports whether the run could not observe the pods, so that their last states are no evidence.
func (r *replay) outdated() bool {
	return r.value(timeline.Unobserved, "") != "" || r.now.Before(r.gapEnd)
}

func (r *replay) concerns(e timeline.Event, kind timeline.Kind) bool {
	return e.Kind == kind && e.Subject == string(r.promise)
}

// subjects returns, in order, the subjects of a kind that have a value.
func (r *replay) subjects(kind timeline.Kind, value string) (names []string) {
	for name, e := range r.latest[kind] {
		if e.Value == value {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// bound returns 0 if the record states none.
func (r *replay) bound(name string) time.Duration {
	bound, _ := time.ParseDuration(r.value(timeline.Bound, name))
	return bound
}
