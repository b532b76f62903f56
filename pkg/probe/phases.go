package probe

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Hit describes the time and the target of a fault.
type Hit struct {
	// At is when the fault was injected. Until is the end of the period to examine; zero means no end.
	At, Until time.Time
	// Active is the pod that was active at the time of the fault.
	Active string
	// Service is the Service that routes to the active pod; empty means
	// vault-active.
	Service string
}

// Phases returns the time of each recovery milestone, in milliseconds after the fault. events must reach back to
// before the fault, since a state holds from its last change.
//
//   - detected: another pod no longer reports the old active pod as the leader, or the old active pod reports that
//     it is no longer active. If neither was sampled in time, the first failed operation counts.
//   - elected: a pod that was not active reports that it is active.
//   - labelled: only that pod has the label vault-active=true. Vault sets the label while it takes over, so this
//     may come before elected.
//   - routed: the Service has that pod as its only ready endpoint.
//   - firstWrite: the first write that this pod acknowledged.
//   - unsealed: the pod that was hit is unsealed again.
func Phases(events []timeline.Event, hit Hit) report.Phases {
	hit.Service = cmp.Or(hit.Service, "vault-active")
	events = slices.Clone(events)
	timeline.Sort(events)
	if !hit.Until.IsZero() {
		events = slices.DeleteFunc(events, func(e timeline.Event) bool { return !e.At.Before(hit.Until) })
	}
	var p report.Phases
	set := func(to **float64, at time.Time) {
		if !at.IsZero() {
			*to = new(float64(at.Sub(hit.At)) / float64(time.Millisecond))
		}
	}
	elections := electionsIn(events, hit)
	set(&p.Detected, detected(events, hit))
	set(&p.Unsealed, unsealed(events, hit))
	if len(elections) > 0 {
		set(&p.Elected, elections[0].at)
	}
	// If the first elected pod lost leadership before it was labeled, the next one counts.
	for _, e := range elections {
		if p.Labelled == nil {
			set(&p.Labelled, settled(events, hit, e, timeline.Label))
		}
		if p.Routed == nil {
			set(&p.Routed, settled(events, hit, e, timeline.Endpoints))
		}
	}
	set(&p.FirstWrite, firstWrite(events, hit, elections))
	return p
}

// election is a pod becoming active.
type election struct {
	pod string
	at  time.Time
}

// electionsIn finds the pods that became active after the fault. The old active pod counts only if it reported
// standby or sealed in between; being unreachable for a while is not enough.
func electionsIn(events []timeline.Event, hit Hit) []election {
	var found []election
	lost := false // the old active pod has reported that it is not active
	for _, e := range events {
		if e.Kind != timeline.Leader || e.At.Before(hit.At) {
			continue
		}
		old := e.Subject == hit.Active
		switch {
		case e.Value == "active" && (!old || lost):
			found = append(found, election{e.Subject, e.At})
		case old && (e.Value == "standby" || e.Value == "sealed"):
			lost = true
		}
	}
	return found
}

func detected(events []timeline.Event, hit Hit) time.Time {
	var firstFailure time.Time
	for _, e := range events {
		if e.At.Before(hit.At) {
			continue
		}
		if e.Kind == timeline.Operation && !e.OK && firstFailure.IsZero() {
			firstFailure = e.At
		}
		if e.Kind != timeline.Leader {
			continue
		}
		if e.Subject == hit.Active {
			if e.Value == "standby" || e.Value == "sealed" {
				return e.At
			}
			continue
		}
		known, found := strings.CutPrefix(e.Detail, "knows ")
		if e.Value == "active" || (e.Value == "standby" && found && known != hit.Active) {
			return e.At
		}
	}
	return firstFailure
}

// unsealed finds when the pod that was hit was last unsealed. A terminating pod may stall and respond again before it
// is replaced.
func unsealed(events []timeline.Event, hit Hit) (at time.Time) {
	was := false // its previous state was another one
	for _, e := range events {
		if e.Kind != timeline.Seal || e.Subject != hit.Active || e.At.Before(hit.At) {
			continue
		}
		if e.Value == "unsealed" && was {
			at = e.At
		}
		was = e.Value != "unsealed"
	}
	return at
}

// settled finds when an elected pod became the only pod with the label, or the only endpoint of the Service.
func settled(events []timeline.Event, hit Hit, who election, kind timeline.Kind) time.Time {
	from := hit.At
	if who.pod == hit.Active {
		from = who.at // until its re-election, its label and endpoint were left over from before the fault
	}
	holders := map[string]bool{}
	soleHolder := func() bool { return len(holders) == 1 && holders[who.pod] }
	for _, e := range events {
		// The state so far held until this event.
		if !e.At.Before(from) && soleHolder() {
			return from
		}
		switch {
		case e.Kind != kind:
			continue
		case kind == timeline.Label && e.Value == "true":
			holders[e.Subject] = true
		case kind == timeline.Label:
			delete(holders, e.Subject)
		case e.Subject == hit.Service:
			clear(holders)
			for pod := range strings.SplitSeq(e.Value, ",") {
				holders[pod] = true
			}
		}
		if !e.At.Before(from) && soleHolder() {
			return e.At
		}
	}
	if soleHolder() { // and nothing happened since from
		return from
	}
	return time.Time{}
}

// firstWrite finds the first response to a write from an elected pod. If Vault does not identify the responding pod,
// any write due after an election counts.
func firstWrite(events []timeline.Event, hit Hit, elections []election) time.Time {
	var first time.Time
	for _, e := range events {
		if e.Kind != timeline.Operation || e.Subject != "write" || !e.OK || e.At.Before(hit.At) {
			continue
		}
		answered := e.End()
		by := slices.ContainsFunc(elections, func(el election) bool {
			if e.Value == "" || e.Value == hit.Active {
				return (e.Value == "" || el.pod == e.Value) && !e.At.Before(el.at)
			}
			return e.Value == el.pod
		})
		if by && (first.IsZero() || answered.Before(first)) {
			first = answered
		}
	}
	return first
}
