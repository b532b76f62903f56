package probe

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// DetectionDelay is the longest delay with which a change of the active pod is noticed. A longer one is
// recorded as a gap.
const DetectionDelay = 50 * time.Millisecond

// Routing summarizes which pods were active during a span and where clients were routed. Pod states, labels,
// endpoints and responses all use the same clock.
type Routing struct {
	// Zero, One and Two are how long no pod, one pod, and two or more pods reported themselves active. A pod that does
	// not respond is not active.
	Zero, One, Two time.Duration
	// Unknown is how long the number could not be determined: a pod was not sampled in time, and the states of the
	// others were not conclusive. The four durations add up to the span.
	Unknown time.Duration
	// Astray is how long exactly one pod was active but was not the only ready endpoint of the Service.
	// Mislabelled is the same for the label.
	Astray, Mislabelled time.Duration
	// Strays are the successful responses from pods that were not active.
	Strays []Answer
	// Answers counts the successful responses that identified their pod, Unnamed those that did not. An unnamed
	// response is a stray if no pod was active at the time.
	Answers, Unnamed int
}

// Measurements returns the values for a report. Each name ends with its unit.
func (r Routing) Measurements() map[string]float64 {
	ms := func(d time.Duration) float64 { return math.Round(float64(d) / float64(time.Millisecond)) }
	return map[string]float64{
		"zero_active_ms": ms(r.Zero), "one_active_ms": ms(r.One), "two_active_ms": ms(r.Two), "unknown_active_ms": ms(r.Unknown),
		"astray_ms": ms(r.Astray), "mislabelled_ms": ms(r.Mislabelled), "stray_answers_total": float64(len(r.Strays)),
	}
}

// Answer is a successful response from a pod that was not active at the time, nor within DetectionDelay of it.
type Answer struct {
	Pod       string    // empty if the response does not identify the pod
	Operation string    // read or write
	Due, At   time.Time // when the operation was due, and when the response arrived
	// Said lists the states that the pod reported in that period: standby, sealed or unreachable. It is empty if the
	// pod was never sampled.
	Said []string
	// Active lists the pods that were active in that period.
	Active []string
}

// Route correlates the states that pods report (sys/leader), their labels, the endpoints of the Service and the
// responses to clients between from and to. events must reach back to before from, since a state holds from its last
// change.
func Route(events []timeline.Event, service string, from, to time.Time) Routing {
	events = slices.Clone(events)
	timeline.Sort(events)
	var r Routing
	now := moment{reported: map[string]string{}, labelled: sets.New[string](), blind: map[string]time.Time{}}
	pending, cuts := events, changesIn(events, from, to)
	for i, at := range cuts[:len(cuts)-1] {
		for len(pending) > 0 && !pending[0].At.After(at) {
			now.take(pending[0], service)
			pending = pending[1:]
		}
		maps.DeleteFunc(now.blind, func(_ string, until time.Time) bool { return !until.After(at) })
		length, active := cuts[i+1].Sub(at), now.active()
		switch {
		case len(active) >= 2:
			r.Two += length
		case now.unknown():
			r.Unknown += length
		case len(active) == 1:
			r.One += length
			if !slices.Equal(now.endpoints, active) {
				r.Astray += length
			}
			if !slices.Equal(sets.List(now.labelled), active) {
				r.Mislabelled += length
			}
		default:
			r.Zero += length
		}
	}
	r.strays(events, from, to)
	return r
}

// moment is the state between two changes.
type moment struct {
	reported  map[string]string    // by pod
	blind     map[string]time.Time // the pods in an unknown state, and when their gaps end
	endpoints []string             // of the Service, sorted
	labelled  sets.Set[string]     // pods with vault-active=true
}

// active returns the pods known to be active.
func (m moment) active() []string {
	var pods []string
	for _, pod := range slices.Sorted(maps.Keys(m.reported)) {
		if m.reported[pod] == "active" && m.blind[pod].IsZero() {
			pods = append(pods, pod)
		}
	}
	return pods
}

// unknown reports whether a pod in an unknown state may have been active.
func (m moment) unknown() bool { return len(m.reported) == 0 || len(m.blind) > 0 }

// changesIn returns the ends of a span and the times of all changes in it, in order.
func changesIn(events []timeline.Event, from, to time.Time) []time.Time {
	var cuts []time.Time
	for _, e := range events {
		if e.Kind != timeline.Operation {
			cuts = append(cuts, e.At)
		}
		if e.Kind == timeline.Gap {
			cuts = append(cuts, e.End())
		}
	}
	cuts = slices.DeleteFunc(cuts, func(at time.Time) bool { return !at.After(from) || !at.Before(to) })
	return slices.SortedFunc(slices.Values(append(cuts, from, to)), time.Time.Compare)
}

// take applies an event to the state.
func (m *moment) take(e timeline.Event, service string) {
	switch {
	case e.Kind == timeline.Leader:
		m.reported[e.Subject] = e.Value
	case e.Kind == timeline.Endpoints && e.Subject == service:
		m.endpoints = strings.FieldsFunc(e.Value, func(c rune) bool { return c == ',' })
		slices.Sort(m.endpoints)
	case e.Kind == timeline.Label && e.Value == "true":
		m.labelled.Insert(e.Subject)
	case e.Kind == timeline.Label:
		m.labelled.Delete(e.Subject)
	case e.Kind == timeline.Gap:
		m.blind[e.Subject] = timeline.Later(m.blind[e.Subject], e.End())
	}
}
