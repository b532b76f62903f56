package trial

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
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
	var obstacles fault.Obstacle
	if r.Check.ReplacesVolume { // the pod is sealed until it has received its data
		obstacles = fault.NoUnseal
	}
	resume := inject.Suspend(r.Log, what, obstacles)
	return func() {
		resume()
		noteDisruptionEnd(r, r.Check.ID, time.Now())
	}
}

// noteDisruptionEnd records when a check or fault stopped affecting Vault.
func noteDisruptionEnd(r *conformance.Case, subject string, at time.Time) {
	r.Log.Append(timeline.Event{At: at, Kind: timeline.Note, Subject: subject, Value: disruptionEnded})
}

// Apply injects a fault that is only a step of a check, such as the restart of a standby, waits for its witness and
// undoes it. The fault is not reported, so call it within [Disturb]. An error is never a failure. Like [Inject], it
// returns fault.ErrUnavailable if the fault could destroy Vault's data.
func Apply(ctx context.Context, r *conformance.Case, f fault.Fault) error {
	if err := checkDataSafety(ctx, r, f); err != nil {
		return err
	}
	steps := inject.Sequence{
		Fault: f, Env: r.Faults, Decider: r.Faults, Guard: r.Guard,
		UndoTimeout: time.Minute, Log: r.Log, Fenced: r.Traits.Fence,
	}
	if err := steps.Start(ctx); err != nil {
		return r.ObservationError(err)
	}
	errs := steps.Hold(ctx)
	return r.ObservationError(errors.Join(errs.Witness, errs.Undo))
}

// QuietPeriod is a period in which no check disrupted Vault.
type QuietPeriod struct{ From, To time.Time }

// Lulls returns the quiet periods between from and to, given events in time order. A disruption that was never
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
	var quiet []QuietPeriod
	for _, d := range disruptions {
		if d.From.After(from) {
			quiet = append(quiet, QuietPeriod{From: from, To: d.From})
		}
		from = timeline.Later(from, d.To)
	}
	quiet = append(quiet, QuietPeriod{From: from, To: to})
	return slices.DeleteFunc(quiet, func(l QuietPeriod) bool { return !l.From.Before(l.To) || l.From.After(to) })
}
