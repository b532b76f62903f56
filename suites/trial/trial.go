// Package trial forwards to pkg/trial, for programs that still import this path.
//
// Deprecated: import github.com/vaultproof/vaultproof/pkg/trial.
package trial

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/schedule"
	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// Types of pkg/trial.
type (
	Blackout = trial.Blackout
	Blow     = trial.Injection
	Followed = trial.Followed
	Plan     = trial.Plan
	Result   = trial.Result
	Struck   = trial.ActiveFault
)

// Constants of pkg/trial.
const (
	Calm         = trial.Calm
	WholeTimeout = trial.HealthyTimeout
)

// AwaitSuccessor is trial.AwaitSuccessor.
func AwaitSuccessor(ctx context.Context, t *target.Target, old string) string {
	return trial.AwaitSuccessor(ctx, t, old)
}

// AwaitWhole is trial.WaitHealthy.
func AwaitWhole(ctx context.Context, t *target.Target) ([]target.PodState, error) {
	return trial.WaitHealthy(ctx, t)
}

// Blackouts is trial.Blackouts.
func Blackouts(ctx context.Context, r *conformance.Case) ([]Blackout, error) {
	return trial.Blackouts(ctx, r)
}

// Clock is trial.Clock.
func Clock(t time.Time) string { return trial.Clock(t) }

// Crowded is trial.InconclusiveIfBusy.
func Crowded(r *conformance.Case, events []timeline.Event, from, to time.Time, broken error) error {
	return trial.InconclusiveIfBusy(r, events, from, to, broken)
}

// Each is trial.Each.
func Each[T any](trials []T, judge func(n int, one T) error) error { return trial.Each(trials, judge) }

// Ended is trial.Ended.
func Ended(res Result) error { return trial.Ended(res) }

// FlowUntil is trial.FlowUntil.
func FlowUntil(ctx context.Context, r *conformance.Case, at time.Time) error {
	return trial.FlowUntil(ctx, r, at)
}

// Follow is trial.Follow.
func Follow(ctx context.Context, r *conformance.Case, steps []schedule.Step, plan func(schedule.Step) Plan, judge func(schedule.Step, Result) error) (Followed, error) {
	return trial.Follow(ctx, r, steps, plan, judge)
}

// Freshen is trial.ResetBackoff.
func Freshen(ctx context.Context, r *conformance.Case, last Result) error {
	return trial.ResetBackoff(ctx, r, last)
}

// HeldToBudget is trial.HeldToBudget.
func HeldToBudget(r *conformance.Case, results []Result, budget time.Duration) error {
	return trial.HeldToBudget(r, results, budget)
}

// Hung is trial.Hung.
func Hung(op history.Op) bool { return trial.Hung(op) }

// InTime is trial.InTime.
func InTime(r *conformance.Case, res Result, budget time.Duration, judge func(budget time.Duration) error) error {
	return trial.InTime(r, res, budget, judge)
}

// Name is trial.Name.
func Name(r *conformance.Case, n int, what string) string { return trial.Name(r, n, what) }

// NoneFailed is trial.NoneFailed.
func NoneFailed(r *conformance.Case, ops []history.Op) error { return trial.NoneFailed(r, ops) }

// Note is trial.Note.
func Note(r *conformance.Case, id string, f fault.Fault, state string) { trial.Note(r, id, f, state) }

// Outages is trial.Outages.
func Outages(ctx context.Context, r *conformance.Case, p Plan, judge func(Result) error) error {
	return trial.Outages(ctx, r, p, judge)
}

// Partition is trial.Partition.
func Partition(r *conformance.Case, states []target.PodState, active target.PodState, lifetime time.Duration) (*fault.ZonePartition, error) {
	return trial.Partition(r, states, active, lifetime)
}

// PowerOff is trial.PowerOff.
func PowerOff(ctx context.Context, r *conformance.Case, active target.PodState) (fault.Fault, error) {
	return trial.PowerOff(ctx, r, active)
}

// Repeat is trial.Repeat.
func Repeat(ctx context.Context, r *conformance.Case, p Plan, judge func(Result) error) ([]Result, error) {
	return trial.Repeat(ctx, r, p, judge)
}

// Round is trial.Round.
func Round(d time.Duration) time.Duration { return trial.Round(d) }

// Run is trial.Run.
func Run(ctx context.Context, r *conformance.Case, n int, p Plan) (Result, error) {
	return trial.Run(ctx, r, n, p)
}

// Standby is trial.Standby.
func Standby(r *conformance.Case, states []target.PodState) (corev1.Pod, error) {
	return trial.Standby(r, states)
}

// Strike is trial.Inject.
func Strike(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*Blow, error) {
	return trial.Inject(ctx, r, n, f)
}

// TookOver is trial.TookOver.
func TookOver(res Result) error { return trial.TookOver(res) }

// Undo is trial.Undo.
func Undo(r *conformance.Case, injected fault.Injected) func(context.Context) error {
	return trial.Undo(r, injected)
}

// Weigh is trial.JoinErrors.
func Weigh(errs []error) error { return trial.JoinErrors(errs) }

// WithinBudget is trial.WithinBudget.
func WithinBudget(results []Result, budget time.Duration) error {
	return trial.WithinBudget(results, budget)
}

// Witness is trial.Witness.
func Witness(ctx context.Context, injected fault.Injected) (fault.Witness, error) {
	return trial.Witness(ctx, injected)
}
