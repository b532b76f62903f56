package resilience

import (
	"context"
	"errors"
	"time"

	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// afterEachTrial returns the evaluation of a trial. A failed assertion ends that evaluation, but not the other trials.
func afterEachTrial(ctx context.Context, r *conformance.Case, assertions func(Gomega, trial.Result)) func(trial.Result) error {
	return func(res trial.Result) error { return r.Intercept(ctx, func(g Gomega) { assertions(g, res) }) }
}

// failOverToStandby matches a trial in which another pod became active.
func failOverToStandby() types.GomegaMatcher { return conformance.Matcher(trial.TookOver) }

// stayWithin matches trials whose outages meet the budget. An overrun is final even if the run was already canceled.
func stayWithin(r *conformance.Case, budget time.Duration) types.GomegaMatcher {
	return conformance.Matcher(func(results []trial.Result) error { return r.Proven(trial.HeldToBudget(r, results, budget)) })
}

// stayWithinOptionalBudget is like stayWithin. If the check has no budget for this Vault, the outages only have to end.
func stayWithinOptionalBudget(r *conformance.Case) types.GomegaMatcher {
	return conformance.Matcher(func(results []trial.Result) error { return trial.Measured(r, results) })
}

// satisfyEach is like SatisfyAll for a trial, but reports every mismatch, so that an inconclusive one hides no failure.
func satisfyEach(matchers ...types.GomegaMatcher) types.GomegaMatcher {
	return conformance.Matcher(func(res trial.Result) error {
		var errs []error
		for _, m := range matchers {
			errs = append(errs, mismatch(res, m))
		}
		return trial.JoinErrors(errs)
	})
}

// mismatch returns why a value does not match, or nil if it does.
func mismatch(actual any, m types.GomegaMatcher) error {
	if matches, err := m.Match(actual); matches || err != nil {
		return err
	}
	return errors.New(m.FailureMessage(actual))
}

// runOnceWithinBudget runs and evaluates a single trial, including its outage. Repeated trials are slow, so they are
// reserved for Must checks.
func runOnceWithinBudget(ctx context.Context, r *conformance.Case, p trial.Plan, assertions func(Gomega, trial.Result)) error {
	res, err := trial.Run(ctx, r, 1, p)
	if err != nil {
		return err
	}
	err = afterEachTrial(ctx, r, assertions)(res)
	if conformance.IsFailure(err) {
		return err
	}
	if overrun := trial.Measured(r, []trial.Result{res}); conformance.IsFailure(overrun) || err == nil {
		err = overrun
	}
	if err != nil {
		return err
	}
	return r.ObservationError(trial.ResetBackoff(ctx, r, res))
}
