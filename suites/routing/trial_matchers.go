package routing

import (
	"context"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// expectAll asserts every matcher on the same value, and returns all mismatches together without ending the check.
func expectAll[T any](ctx context.Context, r *conformance.Case, actual T, matchers ...OmegaMatcher) error {
	var errs []error
	for _, matcher := range matchers {
		errs = append(errs, r.Intercept(ctx, func(g Gomega) { g.Expect(actual).To(matcher) }))
	}
	return trial.JoinErrors(errs)
}

// failOver succeeds if a standby took over in a trial.
func failOver() OmegaMatcher { return conformance.Matcher(trial.TookOver) }

// endOutage succeeds if requests succeeded again by the end of a trial.
func endOutage() OmegaMatcher { return conformance.Matcher(trial.Ended) }
