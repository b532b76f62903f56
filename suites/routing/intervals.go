package routing

import (
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// span is the interval [from, to).
type span struct{ from, to time.Time }

// intervalsWhere returns the intervals between from and to in which a subject's state satisfied matches. Events must
// be in time order, and a state lasts until the next event.
func intervalsWhere(
	events []timeline.Event, kind timeline.Kind, subject string, matches func(value string) bool, from, to time.Time,
) []span {
	var spans []span
	var since time.Time // zero while it does not hold
	end := func(at time.Time) {
		if !since.IsZero() && since.Before(at) {
			spans = append(spans, span{since, at})
		}
		since = time.Time{}
	}
	for _, e := range events {
		if e.Kind != kind || e.Subject != subject || !e.At.Before(to) {
			continue
		}
		at := timeline.Later(e.At, from)
		switch holds := matches(e.Value); {
		case holds && since.IsZero():
			since = at
		case !holds:
			end(at)
		}
	}
	end(to)
	return spans
}

// labeled returns the intervals in which a pod had vault-active=true.
func labeled(events []timeline.Event, pod string, from, to time.Time) []span {
	return intervalsWhere(events, timeline.Label, pod, func(v string) bool { return v == "true" }, from, to)
}

// listed returns the intervals in which a pod was a ready endpoint of a Service.
func listed(events []timeline.Event, service, pod string, from, to time.Time) []span {
	return intervalsWhere(events, timeline.Endpoints, service, func(v string) bool {
		return slices.Contains(strings.Split(v, ","), pod)
	}, from, to)
}

// lastEnd returns the latest end of the spans, or from if there are none.
func lastEnd(spans []span, from time.Time) time.Time {
	last := from
	for _, s := range spans {
		last = timeline.Later(last, s.to)
	}
	return last
}

// successor returns the first pod other than old that reported being active after a fault, and when it did.
func successor(events []timeline.Event, old string, from, to time.Time) (pod string, at time.Time) {
	for _, e := range events {
		if e.Kind == timeline.Leader && e.Value == "active" && e.Subject != old && !e.At.Before(from) && e.At.Before(to) {
			return e.Subject, e.At
		}
	}
	return "", time.Time{}
}

// reelectedAt returns when the faulted pod may receive traffic again: when it became active after reporting standby or
// sealed, or else the end of the trial. Being temporarily unreachable does not count as losing leadership.
func reelectedAt(res trial.Result) time.Time {
	lost := false
	for _, e := range res.Events {
		if e.Kind != timeline.Leader || e.Subject != res.Active || e.At.Before(res.At) || !e.At.Before(res.End) {
			continue
		}
		if lost && e.Value == "active" {
			return e.At
		}
		lost = lost || e.Value == "standby" || e.Value == "sealed"
	}
	return res.End
}
