package resilience

import (
	"context"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// once runs and evaluates a single trial, including its outage. Repeated trials are slow, so they are reserved for
// Must checks.
func once(ctx context.Context, r *conformance.Case, p trial.Plan, judge func(trial.Result) error) error {
	res, err := trial.Run(ctx, r, 1, p)
	if err != nil {
		return err
	}
	err = judge(res)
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
