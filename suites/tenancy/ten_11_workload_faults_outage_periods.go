package tenancy

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// shutdownBudget is how long clients may be affected when a Vault stops after transferring leadership. Requests on its
// keep-alive connections fail and are retried on new ones, which takes a client timeout plus one second to connect.
const shutdownBudget = clientTimeout + time.Second

// moment is an event at which a fault can affect clients, with the budget for that effect.
type moment struct {
	what      string    // for messages
	at, until time.Time // when it was requested, and the latest time at which it happened
	budget    time.Duration
}

// deadline returns the time by which the effect must have ended.
func (m moment) deadline() time.Time { return m.until.Add(m.budget) }

// moments returns a step's moments in order.
func (f *tenantLoad) moments(s schedule.Step, res trial.Result) ([]moment, error) {
	all := []moment{{"the injection", res.At, res.Hit, f.r.Budget}}
	switch s.Kind {
	case cutZone: // healing the partition may cause another election
		all = append(all, moment{"the end of the partition", res.Ending, res.Undone, f.r.Budget})
	case drainNode:
		end, recorded := ended(res.Events, s.Target, res.At, res.End)
		if !recorded {
			return nil, f.r.Inconclusive("the time at which Vault in the evicted pod %s stopped was not recorded, so the connections that it closed cannot be distinguished from other failures", s.Target)
		}
		// A shutdown before the election is part of the same outage.
		if end.After(res.Elected()) {
			all = append(all, moment{"the shutdown of Vault in the evicted pod " + s.Target, end, end, shutdownBudget})
		}
	}
	return all, nil
}

// momentOf returns the index of the last moment that can explain a failed operation scheduled at due. The operation
// may have been scheduled up to clientTimeout before the moment.
func momentOf(moments []moment, due time.Time) int {
	n := 0
	for i, m := range moments {
		if !due.Before(m.at.Add(-clientTimeout)) {
			n = i
		}
	}
	return n
}

// ended returns when Vault stopped in a deleted pod: it was unsealed, then no longer, and then the pod was gone. A
// stopping Vault seals itself. A Vault that only times out may be busy, so that time is used only if no sealed status
// was recorded. Events must be in time order.
func ended(events []timeline.Event, pod string, from, until time.Time) (at time.Time, recorded bool) {
	stopped := false // the pod itself reported sealed
	for _, e := range timeline.Between(events, from, until) {
		switch {
		case e.Subject != pod:
		case e.Kind == timeline.Label && e.Value == "gone":
			return at, !at.IsZero()
		case e.Kind != timeline.Seal:
		case e.Value == "unsealed":
			at, stopped = time.Time{}, false
		case e.Value == "sealed" && !stopped:
			at, stopped = e.At, true
		case at.IsZero():
			at = e.At
		}
	}
	return time.Time{}, false
}
