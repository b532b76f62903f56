package probe

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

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
	moments := momentsIn(events, service, from, to)
	var r Routing
	for _, m := range moments {
		length := m.to.Sub(m.from)
		active := m.active()
		switch unknown := m.unknown(); {
		case len(active) >= 2:
			r.Two += length
		case unknown:
			r.Unknown += length
		case len(active) == 1:
			r.One += length
			if !slices.Equal(m.endpoints, active) {
				r.Astray += length
			}
			if !slices.Equal(m.labelled, active) {
				r.Mislabelled += length
			}
		default:
			r.Zero += length
		}
	}
	r.strays(events, from, to)
	return r
}

// moment is an interval [from, to) in which nothing changed.
type moment struct {
	from, to  time.Time
	reported  map[string]string // by pod
	blind     map[string]bool   // pods in an unknown state
	endpoints []string          // of the Service, sorted
	labelled  []string          // pods with vault-active=true, sorted
}

// active returns the pods known to be active.
func (m moment) active() []string {
	var pods []string
	for _, pod := range slices.Sorted(maps.Keys(m.reported)) {
		if m.reported[pod] == "active" && !m.blind[pod] {
			pods = append(pods, pod)
		}
	}
	return pods
}

// unknown reports whether a pod in an unknown state may have been active.
func (m moment) unknown() bool { return len(m.reported) == 0 || len(m.blind) > 0 }

// momentsIn splits a span at every change.
func momentsIn(events []timeline.Event, service string, from, to time.Time) []moment {
	gaps := gapsIn(events)
	cuts := []time.Time{from}
	for _, e := range events {
		if e.At.After(from) && e.At.Before(to) && e.Kind != timeline.Operation {
			cuts = append(cuts, e.At)
		}
	}
	for _, g := range gaps {
		if g.to.After(from) && g.to.Before(to) {
			cuts = append(cuts, g.to)
		}
	}
	cuts = append(cuts, to)
	slices.SortFunc(cuts, time.Time.Compare)
	var moments []moment
	now := moment{reported: map[string]string{}}
	labels := map[string]bool{}
	next, open := 0, 0 // the first unprocessed event and gap
	var blind []gap
	for i, at := range cuts[:len(cuts)-1] {
		if !at.Before(cuts[i+1]) {
			continue // two changes at once
		}
		for ; next < len(events) && !events[next].At.After(at); next++ {
			now.take(events[next], service, labels)
		}
		for ; open < len(gaps) && !gaps[open].from.After(at); open++ {
			blind = append(blind, gaps[open])
		}
		blind = slices.DeleteFunc(blind, func(g gap) bool { return !g.to.After(at) })
		m := now
		m.from, m.to, m.reported, m.blind = at, cuts[i+1], maps.Clone(now.reported), map[string]bool{}
		for _, g := range blind {
			m.blind[g.pod] = true
		}
		moments = append(moments, m)
	}
	return moments
}

// take applies an event to the state.
func (m *moment) take(e timeline.Event, service string, labels map[string]bool) {
	switch {
	case e.Kind == timeline.Leader:
		m.reported[e.Subject] = e.Value
	case e.Kind == timeline.Endpoints && e.Subject == service:
		m.endpoints = strings.FieldsFunc(e.Value, func(c rune) bool { return c == ',' })
		slices.Sort(m.endpoints)
	case e.Kind == timeline.Label:
		labels[e.Subject] = e.Value == "true"
		m.labelled = nil
		for _, pod := range slices.Sorted(maps.Keys(labels)) {
			if labels[pod] {
				m.labelled = append(m.labelled, pod)
			}
		}
	}
}

// gap is an interval in which it is unknown whether a pod was active.
type gap struct {
	pod      string
	from, to time.Time
}

// gapsIn returns the gaps, ordered by start time.
func gapsIn(events []timeline.Event) []gap {
	var gaps []gap
	for _, e := range events {
		if e.Kind == timeline.Gap {
			gaps = append(gaps, gap{e.Subject, e.At, e.End()})
		}
	}
	return gaps
}
