package history

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Clusters returns a finding if the pods reported more than one cluster_id during the run. seen is the number of events
// with a cluster_id.
func Clusters(events []timeline.Event) (found []Anomaly, seen int) {
	first := map[string]timeline.Event{} // by cluster_id
	for _, e := range events {
		if e.Kind != timeline.Cluster || e.Value == "" {
			continue
		}
		seen++
		if known, ok := first[e.Value]; !ok || e.At.Before(known.At) {
			first[e.Value] = e
		}
	}
	if len(first) < 2 {
		return nil, seen
	}
	ids := slices.SortedFunc(maps.Values(first), func(a, b timeline.Event) int { return a.At.Compare(b.At) })
	var descriptions []string
	for _, e := range ids {
		descriptions = append(descriptions, fmt.Sprintf("%s reported by %s since %s", e.Value, e.Subject, clock(e.At.UnixNano())))
	}
	return []Anomaly{{Key: ids[1].Subject, At: ids[1].At, Text: fmt.Sprintf(
		"the pods reported %d cluster IDs, want one for the whole run: %s", len(ids), strings.Join(descriptions, ", "))}}, seen
}

// Indexes finds pods whose raft index decreased, which means that an applied entry was lost. seen is the number of events
// with an index.
//
// A Vault that has just taken a snapshot reports the snapshot's index until it applies the next entries (witnessSnapshot
// in physical/raft/fsm.go). A decrease therefore counts only if the pod was sealed, gone or in another role in between. A
// running process never reverts what it has applied.
func Indexes(events []timeline.Event) (found []Anomaly, seen int) {
	found, seen = backward(events, timeline.Index, "the applied Raft index of %s decreased from %d (%s) to %d (%s)")
	return slices.DeleteFunc(found, func(f Anomaly) bool { return !changedBefore(events, f) }), seen
}

// changedBefore reports whether the state of a pod changed between its previous index and the lower one.
func changedBefore(events []timeline.Event, back Anomaly) bool {
	var last, changed time.Time
	for _, e := range events {
		switch {
		case e.Subject != back.Key || e.At.After(back.At):
		case e.Kind == timeline.Index && e.At.Before(back.At):
			last = timeline.Later(last, e.At)
		case e.Kind == timeline.Leader || e.Kind == timeline.Seal:
			changed = timeline.Later(changed, e.At)
		}
	}
	return changed.After(last)
}

// Terms finds pods whose raft term decreased. seen is the number of events with a term.
func Terms(events []timeline.Event) (found []Anomaly, seen int) {
	return backward(events, timeline.Term, "the Raft term of %s decreased from %d (%s) to %d (%s)")
}

// backward finds values of a kind that are lower than the previous value for the same subject. It ignores values that are
// not numbers.
func backward(events []timeline.Event, kind timeline.Kind, text string) (found []Anomaly, seen int) {
	type height struct {
		number uint64
		at     int64
	}
	last := map[string]height{}
	for _, e := range timeline.OfKind(events, kind) {
		n, err := strconv.ParseUint(e.Value, 10, 64)
		if err != nil {
			continue
		}
		seen++
		now := height{n, e.At.UnixNano()}
		before, known := last[e.Subject]
		if known && n < before.number {
			found = append(found, Anomaly{Key: e.Subject, At: e.At,
				Text: fmt.Sprintf(text, e.Subject, before.number, clock(before.at), n, clock(now.at))})
		}
		// Compare later values with this one, so that one decrease is one finding.
		last[e.Subject] = now
	}
	return sortAnomalies(found), seen
}
