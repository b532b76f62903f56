package trial

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Timeline notes from which Lulls learns what a check did to Vault, in addition to the steps of its
// faults. They are stored and read back, so their text must not change.
const (
	disturbed       = "Vault is disturbed on purpose: "
	disruptionEnded = "Vault is left alone again"
)

// Disturb records in the timeline that a check disrupts Vault outside a trial, for example "pod vault-1 is
// restarted". Call the returned function when the disruption is over. Without this record, a resulting
// outage counts against Vault.
func Disturb(r *conformance.Case, what string) (over func()) {
	r.Note("%s%s", disturbed, what)
	return func() { noteDisruptionEnd(r, r.Check.ID, time.Now()) }
}

// noteDisruptionEnd records when a check or fault stopped affecting Vault.
func noteDisruptionEnd(r *conformance.Case, subject string, at time.Time) {
	r.Log.Append(timeline.Event{At: at, Kind: timeline.Note, Subject: subject, Value: disruptionEnded})
}

// undoFuncs returns one function that undoes a fault and one for the check to defer. The second also records the end
// of the fault. Otherwise, if a check returned during its fault, all later outages would be attributed to that fault.
func undoFuncs(r *conformance.Case, id string, injected fault.Injected) (now, cleanup func(context.Context) error) {
	undo := fault.Undo(injected)
	var undone atomic.Bool
	now = func(ctx context.Context) error {
		err := undo(ctx)
		undone.Store(err == nil)
		return err
	}
	return now, func(ctx context.Context) error {
		if undone.Load() {
			return nil
		}
		err := undo(ctx)
		if err == nil {
			noteDisruptionEnd(r, id, time.Now())
		}
		return err
	}
}

// QuietPeriod is a period in which no check disrupted Vault.
type QuietPeriod struct{ From, To time.Time }

// Lulls returns the lulls between from and to, given events in time order. A disruption that was never
// undone lasts until the end.
func Lulls(events []timeline.Event, from, to time.Time) []QuietPeriod {
	var disruptions []QuietPeriod
	last := map[string]int{} // index of the latest disruption by each fault or check
	for _, e := range events {
		step := e.Kind == timeline.Fault
		i, known := last[e.Subject]
		switch {
		case step && e.Value == "injecting", !step && strings.HasPrefix(e.Value, disturbed):
			last[e.Subject] = len(disruptions)
			disruptions = append(disruptions, QuietPeriod{From: e.At, To: to})
		case known && (step && e.Value == "recovered" || e.Value == disruptionEnded):
			disruptions[i].To = e.At // a trial has two such events; the second one counts
		}
	}
	var lulls []QuietPeriod
	for _, d := range disruptions {
		if d.From.After(from) {
			lulls = append(lulls, QuietPeriod{From: from, To: d.From})
		}
		if d.To.After(from) {
			from = d.To
		}
	}
	lulls = append(lulls, QuietPeriod{From: from, To: to})
	return slices.DeleteFunc(lulls, func(l QuietPeriod) bool { return !l.From.Before(l.To) || l.From.After(to) })
}
