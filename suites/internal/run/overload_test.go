package run

import (
	"errors"
	"slices"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestOverloadedCheckIsNotRetried(t *testing.T) {
	withCatalogue(t)
	attempts := 0
	check := checkOf("RES-01", conformance.Disturbs, func(_ ginkgo.SpecContext, r *conformance.Case) error {
		attempts++
		if attempts > 1 {
			return nil
		}
		r.Repeat(errors.New("discarded before the injection"))
		return r.Overloaded("9s, budget 8s")
	})
	s := newTestRun(t)
	s.runParallel(t.Context(), check)
	s.mustEnd(t, "RES-01", report.Inconclusive, "9s, budget 8s")
	if got, _ := s.results.result("RES-01"); !slices.Equal(got.Repeated, []string{"discarded before the injection"}) {
		t.Errorf("the report lists %q, want the discarded attempt", got.Repeated)
	}
}
