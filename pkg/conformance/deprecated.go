package conformance

import (
	"context"
	"time"
)

// Means is the former name of Capabilities.
//
// Deprecated: use [Capabilities].
type Means = Capabilities

// Broken is the former name of IsFailure.
//
// Deprecated: use [IsFailure].
func Broken(err error) bool {
	return IsFailure(err)
}

// IsSpoiled is the former name of IsOverloaded.
//
// Deprecated: use [IsOverloaded].
func IsSpoiled(err error) bool {
	return IsOverloaded(err)
}

// CannotTell is the former name of ObservationError.
//
// Deprecated: use [Case.ObservationError].
func (r *Case) CannotTell(err error) error {
	return r.ObservationError(err)
}

// Spoiled is the former name of Overloaded.
//
// Deprecated: use [Case.Overloaded].
func (r *Case) Spoiled(format string, args ...any) error {
	return r.Overloaded(format, args...)
}

// PromisedOf is the former name of BaseBudgetOf.
//
// Deprecated: use [Case.BaseBudgetOf].
func (r *Case) PromisedOf(id string) time.Duration {
	return r.BaseBudgetOf(id)
}

// Caught is the former name of Sync.
//
// Deprecated: use [Traffic.Sync].
func (t *Traffic) Caught(ctx context.Context) error {
	return t.Sync(ctx)
}

// Thin is the former name of ReduceRate.
//
// Deprecated: use [Traffic.ReduceRate].
func (t *Traffic) Thin(ctx context.Context, n int) error {
	return t.ReduceRate(ctx, n)
}

// Defer is the former name of DeferCleanup.
//
// Deprecated: use DeferCleanup.
func (r *Case) Defer(f func(context.Context) error) { r.DeferCleanup(f) }
