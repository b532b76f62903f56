package conformance

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestOverload(t *testing.T) {
	for machine, want := range map[Machine]string{
		{}: "",
		{Late: 80 * time.Millisecond, Contention: 3}: "",
		{Late: time.Second, Contention: 1}:           "the prober started a request 1s late (limit 250ms)",
		{Contention: 5.5}:                            "work took 5.5 times as long as on an idle machine (limit 5)",
	} {
		if got := machine.Overload(); got != want {
			t.Errorf("%+v: got %q, want %q", machine, got, want)
		}
	}
}

func TestOverloadedCheckIsNotRetried(t *testing.T) {
	withCatalogue(t)
	attempts := 0
	check := checkOf("RES-01", Disturbs, func(_ ginkgo.SpecContext, r *Case) error {
		attempts++
		if attempts > 1 {
			return nil
		}
		r.Repeat(errors.New("discarded before the injection"))
		return r.Overloaded("9s, budget 8s")
	})
	s := newTestSession(t)
	s.runParallel(t.Context(), check)
	s.mustEnd(t, "RES-01", report.Inconclusive, "9s, budget 8s")
	if got, _ := s.result("RES-01"); !slices.Equal(got.Repeated, []string{"discarded before the injection"}) {
		t.Errorf("the report lists %q, want the discarded attempt", got.Repeated)
	}
}
