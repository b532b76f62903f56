package probe

import (
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// strays checks which pod served each successful operation that was due in the span.
//
// A response is legitimate if its pod was active at some point from DetectionDelay before the operation was due until
// DetectionDelay after the response. A pod in an unknown state gets the benefit of the doubt. A pod that was
// unreachable or never sampled is reported only if another pod reported itself active throughout.
func (r *Routing) strays(events []timeline.Event, from, to time.Time) {
	logs := roleLogs(events)
	for _, e := range events {
		if e.Kind != timeline.Operation || !e.OK || e.At.Before(from) || !e.At.Before(to) {
			continue
		}
		answered := e.End()
		begin, end := e.At.Add(-DetectionDelay), answered.Add(DetectionDelay)
		if e.Value == "" {
			r.Unnamed++
			if noneActive(logs, begin, end) {
				r.Strays = append(r.Strays, Answer{Operation: e.Subject, Due: e.At, At: answered})
			}
			continue
		}
		r.Answers++
		log, sampled := logs[e.Value]
		var own []string
		if sampled {
			own = log.between(begin, end)
		}
		if slices.Contains(own, "active") || slices.Contains(own, unknown) {
			continue
		}
		var others []string
		throughout := false
		for _, pod := range slices.Sorted(maps.Keys(logs)) {
			theirs := logs[pod].between(begin, end)
			if pod != e.Value && slices.Contains(theirs, "active") {
				others = append(others, pod)
				throughout = throughout || len(theirs) == 1
			}
		}
		if (!sampled || slices.Contains(own, "unreachable")) && !throughout {
			continue
		}
		r.Strays = append(r.Strays, Answer{Pod: e.Value, Operation: e.Subject, Due: e.At, At: answered, Said: own, Active: others})
	}
}

// noneActive reports whether every pod reported a state other than active between from and to. A pod that did not
// respond may have been active.
func noneActive(logs map[string]roleLog, from, to time.Time) bool {
	for _, log := range logs {
		for _, role := range log.between(from, to) {
			if role != "standby" && role != "sealed" {
				return false
			}
		}
	}
	return len(logs) > 0
}

// unknown is the state of a pod that was not sampled in time.
const unknown = ""

// roleLog holds the states that one pod reported, in order. The state is unknown for the duration of a gap.
type roleLog []roleEntry

type roleEntry struct {
	at   time.Time
	role string
}

// roleLogs returns the states of all pods, by name.
func roleLogs(events []timeline.Event) map[string]roleLog {
	logs := map[string]roleLog{}
	for _, e := range timeline.OfKind(events, timeline.Leader) {
		logs[e.Subject] = append(logs[e.Subject], roleEntry{e.At, e.Value})
	}
	for _, gap := range timeline.OfKind(events, timeline.Gap) {
		log, from, to := logs[gap.Subject], gap.At, gap.End()
		// The state at the end of the gap holds from there on.
		after := log.at(to)
		log = slices.DeleteFunc(log, func(w roleEntry) bool { return !w.at.Before(from) && !w.at.After(to) })
		log = append(log, roleEntry{from, unknown}, roleEntry{to, after})
		slices.SortStableFunc(log, func(a, b roleEntry) int { return a.at.Compare(b.at) })
		logs[gap.Subject] = log
	}
	return logs
}

// at returns the state of the pod at an instant.
func (w roleLog) at(at time.Time) string {
	role := unknown
	if next := w.after(at); next > 0 {
		role = w[next-1].role
	}
	return role
}

// after returns the index of the first entry after an instant.
func (w roleLog) after(at time.Time) int {
	return sort.Search(len(w), func(i int) bool { return w[i].at.After(at) })
}

// between returns the distinct states of the pod between from and to, beginning with its state at from.
func (w roleLog) between(from, to time.Time) []string {
	role := []string{w.at(from)}
	for _, one := range w[w.after(from):] {
		if one.at.After(to) {
			break
		}
		if !slices.Contains(role, one.role) {
			role = append(role, one.role)
		}
	}
	return role
}
