package rehearsal

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// mismatch returns the result that a check gets from asserting the matchers in order.
func mismatch[T any](t *testing.T, actual T, matchers ...OmegaMatcher) error {
	return new(conformance.Case).Intercept(t.Context(), func(g Gomega) {
		for _, matcher := range matchers {
			g.Expect(actual).To(matcher)
		}
	})
}
