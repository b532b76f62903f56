package run

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestOnlyABuiltInMedianHasAMarginForNoise(t *testing.T) {
	const s = time.Second
	builtIn := Budgets{"RES-01": {P95: 8 * s, Median: 2 * s}}
	for name, c := range map[string]struct {
		own    Budgets
		trials int
		want   report.Limits
	}{
		"built in":       {nil, 5, report.Limits{MedianBudgetMS: 2000, MedianNoiseMS: 1000}},
		"inherited":      {Budgets{"RES-01": {P95: 6 * s}}, 5, report.Limits{MedianBudgetMS: 2000, MedianNoiseMS: 1000}},
		"from a file":    {Budgets{"RES-01": {P95: 8 * s, Median: 2 * s}}, 5, report.Limits{MedianBudgetMS: 2000}},
		"a single trial": {nil, 1, report.Limits{}},
	} {
		run := given{budgets: builtIn.with(c.own), ownBudgets: c.own}.runner()
		if got := resultOfCase(run.checker.newCase(conformance.Check{ID: "RES-01", Trials: c.trials}, nil), nil, 0).Limits; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
