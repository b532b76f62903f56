package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Stale finds reads that returned a version older than one that had been acknowledged or read before they were called. An
// active pod that is partitioned and has not noticed yet serves such reads. events is the run's timeline, from which a
// finding states the role of the responding pod and which pod was active.
func Stale(ops []Op, events []timeline.Event) []Anomaly {
	roles := rolesIn(events)
	var found []Anomaly
	for name, positions := range byKey(ops, func(op Op) bool { return op.Outcome == OK && (op.Kind == Read || op.Kind == Write) }) {
		byCall := make([]*Op, len(positions))
		for i, p := range positions {
			byCall[i] = &ops[p]
		}
		byReturn := slices.Clone(byCall)
		slices.SortStableFunc(byCall, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
		slices.SortStableFunc(byReturn, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
		newest := &Op{} // the operation with the highest version known before the current call
		next := 0
		for _, op := range byCall {
			for ; next < len(byReturn) && byReturn[next].Return < op.Call; next++ {
				if byReturn[next].Version > newest.Version {
					newest = byReturn[next]
				}
			}
			if op.Kind == Read && op.Version < newest.Version {
				pod := podName(op.Pod)
				if op.Via != "" && op.Via != op.Pod {
					pod += " through " + op.Via
				}
				found = append(found, Anomaly{Key: name, At: instant(op.Return), Text: fmt.Sprintf(
					"a read of %s served by %s at %s returned version %d, "+
						"although %s had completed a %s with version %d %s before the read started; %s",
					name, pod, clock(op.Return), op.Version, podName(newest.Pod), newest.Kind, newest.Version,
					gap(op.Call-newest.Return), roles.explain(op))})
			}
		}
	}
	return sortAnomalies(found)
}

// roles holds the states that each pod reported, in order: active, standby, sealed or unreachable.
type roles map[string][]timeline.Event

func rolesIn(events []timeline.Event) roles {
	r := roles{}
	for _, e := range timeline.OfKind(events, timeline.Leader) {
		r[e.Subject] = append(r[e.Subject], e)
	}
	return r
}

// last returns the last state that a pod had reported by a history timestamp.
func (r roles) last(pod string, ns int64) (timeline.Event, bool) {
	log := r[pod]
	after := sort.Search(len(log), func(i int) bool { return log[i].At.After(instant(ns)) })
	if after == 0 {
		return timeline.Event{}, false
	}
	return log[after-1], true
}

// podOf returns the pod that responded or else the pod that the request was sent to, or "" if neither is known.
func (r roles) podOf(op Op) string {
	if _, isPod := r[op.Via]; isPod && op.Pod == "" {
		return op.Via
	}
	return op.Pod
}

// explain describes the role of the responding pod at the time, and which other pod was active.
func (r roles) explain(op *Op) string {
	responder := r.podOf(*op)
	text := "the pod's role at that time is unknown"
	if own, ok := r.last(responder, op.Return); ok {
		text = fmt.Sprintf("the pod had reported itself as %s since %s", own.Value, clock(own.At.UnixNano()))
	}
	active := "no other pod was active"
	for _, pod := range slices.Sorted(maps.Keys(r)) {
		if pod == responder {
			continue
		}
		if e, ok := r.last(pod, op.Return); ok && e.Value == "active" {
			active = fmt.Sprintf("%s had been active since %s", pod, clock(e.At.UnixNano()))
		}
	}
	return text + ", and " + active
}
