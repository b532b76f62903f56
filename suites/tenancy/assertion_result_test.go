package tenancy

import (
	"context"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// assertionResult returns the result that assertions would give a check.
func assertionResult(assertions func(Gomega)) error {
	return new(conformance.Case).Intercept(context.Background(), assertions)
}

func matchResult[T any](actual T, matcher OmegaMatcher) error {
	return assertionResult(func(g Gomega) { g.Expect(actual).To(matcher) })
}
