package resilience

import (
	"context"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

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
