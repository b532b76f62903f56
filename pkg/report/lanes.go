package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// laneGroup is a set of rows on the axis, one row per pod.
type laneGroup struct {
	Name string `json:"name"`
	// Short is its name in the readout of one instant.
	Short string `json:"short"`
	// About briefly explains what a colored band means.
	About string `json:"about"`
	// Named means that the value is written inside the band.
	Named bool   `json:"named,omitempty"`
	Rows  []lane `json:"rows"`
}

type lane struct {
	Name  string  `json:"name"`
	Spans []state `json:"spans"`
}

// state is a value over a period. Look selects how it is drawn: on (in the pod's color), off (a thin line), warn or
// gone.
type state struct {
	From  float64 `json:"f"`
	To    float64 `json:"t"`
	Value string  `json:"v"`
	Look  string  `json:"l"`
}

// laneStyles maps the values of each kind to their style. Any other value is drawn as gone.
var laneStyles = map[timeline.Kind]map[string]string{
	timeline.Leader: {"active": "on", "standby": "off", "sealed": "warn"},
	timeline.Seal:   {"unsealed": "on", "sealed": "warn"},
	timeline.Label:  {"true": "on", "false": "off"},
}

// lanesOf turns state changes into bands. answering has the rows of the pods that served operations.
func lanesOf(events []timeline.Event, answering []lane, at func(time.Time) float64, end float64) []laneGroup {
	groups := []laneGroup{}
	add := func(name, short, about string, rows []lane) {
		if len(rows) > 0 {
			groups = append(groups, laneGroup{Name: name, Short: short, About: about, Named: short == "term", Rows: rows})
		}
	}
	add("Active pod", "active", "the pod reports in sys/leader that it is active", states(events, timeline.Leader, at, end))
	add("vault-active label", "label", "the pod has the label vault-active=true", states(events, timeline.Label, at, end))
	services := timeline.Subjects(events, timeline.Endpoints)
	for _, service := range services {
		short := "endpoints"
		if len(services) > 1 {
			short = service
		}
		add("Endpoints of "+service, short, "the pod is a ready endpoint", endpoints(events, service, at, end))
	}
	add("Served by", "served by", "the pod served requests", answering)
	add("Seal state", "unsealed", "the pod is unsealed", states(events, timeline.Seal, at, end))
	add("Raft term", "term", "as reported by the active pod; each election increases it", terms(events, at, end))

	return groups
}

// terms draws the raft term of each pod while it is the active one.
func terms(events []timeline.Event, at func(time.Time) float64, end float64) []lane {
	return lanes(timeline.Subjects(events, timeline.Term), events, func(l *lane, e timeline.Event) {
		switch {
		case e.Subject != l.Name:
		case e.Kind == timeline.Term:
			l.become(state{at(e.At), end, e.Value, "on"})
		case e.Kind == timeline.Leader && e.Value != "active" && len(l.Spans) > 0:
			l.become(state{at(e.At), end, e.Value, "off"})
		}
	})
}

func states(events []timeline.Event, kind timeline.Kind, at func(time.Time) float64, end float64) []lane {
	return lanes(timeline.Subjects(events, kind), events, func(l *lane, e timeline.Event) {
		if e.Kind == kind && e.Subject == l.Name {
			l.become(state{at(e.At), end, e.Value, cmp.Or(laneStyles[kind][e.Value], "gone")})
		}
	})
}

func endpoints(events []timeline.Event, service string, at func(time.Time) float64, end float64) []lane {
	events = without(events, func(e timeline.Event) bool { return e.Kind != timeline.Endpoints || e.Subject != service })
	var pods []string
	for _, e := range events {
		pods = append(pods, ready(e)...)
	}
	return lanes(sortedIDs(pods), events, func(l *lane, e timeline.Event) {
		if slices.Contains(ready(e), l.Name) {
			l.become(state{at(e.At), end, "ready", "on"})
		} else {
			l.become(state{at(e.At), end, "not ready", "off"})
		}
	})
}

// ready returns the pods of an endpoints event.
func ready(e timeline.Event) []string {
	return strings.FieldsFunc(e.Value, func(c rune) bool { return c == ',' || c == ' ' })
}

// servingGap is the pause, in ms, that ends a band of responses. At 100 operations per second, only a real gap is that
// long.
const servingGap = 250.0

// answers returns the periods in which each pod served requests, as observed by the clients.
func answers(events []timeline.Event, at func(time.Time) float64) (rows []lane) {
	spans := map[string][]state{}
	for _, e := range events {
		if e.Kind != timeline.Operation || !e.OK || e.Value == "" {
			continue
		}
		from := at(e.At)
		to := from + max(1, round(e.LatencyMS))
		s := spans[e.Value]
		if n := len(s); n > 0 && from-s[n-1].To <= servingGap {
			s[n-1].To = max(s[n-1].To, to)
		} else {
			s = append(s, state{From: from, To: to, Value: "answering", Look: "on"})
		}
		spans[e.Value] = s
	}
	for _, pod := range slices.Sorted(maps.Keys(spans)) {
		rows = append(rows, lane{pod, spans[pod]})
	}
	return rows
}

// lanes returns a row for each pod, to which it applies every event.
func lanes(pods []string, events []timeline.Event, apply func(*lane, timeline.Event)) []lane {
	rows := make([]lane, len(pods))
	for i, pod := range pods {
		rows[i] = lane{Name: pod, Spans: []state{}}
		for _, e := range events {
			apply(&rows[i], e)
		}
	}
	return rows
}

// become ends the current state and starts a new one. A repeated value continues the current state.
func (l *lane) become(next state) {
	if n := len(l.Spans); n > 0 {
		last := &l.Spans[n-1]
		if last.Value == next.Value {
			return
		}
		last.To = next.From
	}
	l.Spans = append(l.Spans, next)
}

// podsOf returns every pod that has a row, sorted.
func podsOf(groups []laneGroup) []string {
	var pods []string
	for _, g := range groups {
		for _, row := range g.Rows {
			pods = append(pods, row.Name)
		}
	}
	return sortedIDs(pods)
}
