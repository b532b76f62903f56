package conformance

import (
	"context"
	"strings"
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

// releasedBudgets is the fallback for a program that imports only some suites. Its checks still look up the budgets of
// others by ID (see [Case.BudgetOf]), and its budgets file may name them. The list is closed: a new check declares its
// budget only in its Check.
func releasedBudgets() Budgets {
	const s = time.Second
	budgets := Budgets{}
	for budget, ids := range map[Budget]string{
		{P95: 8 * s, Median: 2 * s, Election: 6 * s}: "RES-01 RES-03 RES-15",
		{P95: 8 * s, Election: 6 * s}:                "ACT-04 ACT-06 RES-04 RES-05 RES-06 RES-11 RES-12 TEN-11",
		{P95: 7 * s, Election: 6 * s}:                "ACT-05 ACT-08 RES-02",
		{P95: 20 * s, Election: 6 * s}:               "RES-13",
		{P95: 20 * s, Election: 6 * s, Unseal: true}: "RES-08",
		{P95: 15 * s, Election: 4 * s}:               "RES-07",
		{P95: 15 * s}:                                "ACT-09",
		{P95: 5 * s}:                                 "ACT-10",
		{P95: 3 * s}:                                 "ACT-12",
		{P95: s}:                                     "ACT-07 ACT-11 TEN-08",
	} {
		for id := range strings.FieldsSeq(ids) {
			budgets[id] = budget
		}
	}
	return budgets
}
