package trial

import (
	"context"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// WholeTimeout is the former name of HealthyTimeout.
//
// Deprecated: use [HealthyTimeout].
const WholeTimeout = HealthyTimeout

// Blow is the former name of Injection.
//
// Deprecated: use [Injection].
type Blow = Injection

// Struck is the former name of ActiveFault.
//
// Deprecated: use [ActiveFault].
type Struck = ActiveFault

// Lull is the former name of QuietPeriod.
//
// Deprecated: use [QuietPeriod].
type Lull = QuietPeriod

// Alone is the former name of Isolation.
//
// Deprecated: use [Isolation].
type Alone = Isolation

// Alone is the former name of Isolation.
//
// Deprecated: use [Result.Isolation].
func (r Result) Alone(since, end time.Time) Isolation {
	return r.Isolation(since, end)
}

// Felt is the former name of ImpactTime.
//
// Deprecated: use [Result.ImpactTime].
func (r Result) Felt() time.Time {
	return r.ImpactTime()
}

// Strike is the former name of Inject.
//
// Deprecated: use [Inject].
func Strike(ctx context.Context, r *conformance.Case, n int, f fault.Fault) (*Injection, error) {
	return Inject(ctx, r, n, f)
}

// Weigh is the former name of JoinErrors.
//
// Deprecated: use [JoinErrors].
func Weigh(errs []error) error {
	return JoinErrors(errs)
}

// Freshen is the former name of ResetBackoff.
//
// Deprecated: use [ResetBackoff].
func Freshen(ctx context.Context, r *conformance.Case, last Result) error {
	return ResetBackoff(ctx, r, last)
}

// Crowded is the former name of InconclusiveIfBusy.
//
// Deprecated: use [InconclusiveIfBusy].
func Crowded(r *conformance.Case, events []timeline.Event, from, to time.Time, failure error) error {
	return InconclusiveIfBusy(r, events, from, to, failure)
}

// Reopened is the former name of UnsealedInTime.
//
// Deprecated: every run evaluates the re-unseal promise.
func Reopened(r *conformance.Case, res Result, pod string) error {
	return UnsealedInTime(r, res, pod)
}

// UnsealedInTime checks how long a pod stayed sealed during a trial.
//
// Deprecated: every run evaluates the re-unseal promise.
func UnsealedInTime(r *conformance.Case, res Result, pod string) error {
	return asOwn(r, judge.Reunseal(slices.DeleteFunc(slices.Clone(res.Events), func(e timeline.Event) bool {
		return (e.Kind == timeline.Seal || e.Kind == timeline.Process) && (e.Subject != pod || e.At.Before(res.At))
	})))
}

// Learnt is the former name of HasTraits.
//
// Deprecated: use [HasTraits].
func Learnt(t target.Traits) bool {
	return HasTraits(t)
}

// AwaitWhole is the former name of WaitHealthy.
//
// Deprecated: use [WaitHealthy].
func AwaitWhole(ctx context.Context, t *target.Target) ([]target.PodState, error) {
	return WaitHealthy(ctx, t)
}
