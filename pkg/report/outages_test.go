package report

import (
	"strings"
	"testing"
)

func TestSummaryHidesNoTrial(t *testing.T) {
	trials := func(check, kind string, ms ...float64) (faults []Fault) {
		for _, one := range ms {
			faults = append(faults, Fault{Check: check, Kind: kind, Witness: "seen", BudgetMS: 8000, OutageMS: one, Standby: one == 0})
		}
		return faults
	}
	partitions := trials("RES-05", "zone-partition", 4000, 4950, 10300)
	partitions[2].Unjudged = "the machine was overloaded"
	partitions[0].DefaultClient = &ClientOutage{OutageMS: 4100}
	partitions[1].DefaultClient = &ClientOutage{OutageMS: 5000}
	partitions[2].DefaultClient = &ClientOutage{OutageMS: 14000, LowerBound: true}
	var out strings.Builder
	if err := Summary(&out, &Report{Faults: append(trials("RES-03", "node-drain", 0, 800, 0, 0, 900), partitions...)}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"node-drain ×2 800 ms 900 ms – – – 8 s",
		"zone-partition ×3 4.95 s 10.30 s – ≥ 14 s – 8 s, 1 with unreliable timing",
		"No client recorded an outage in 3 of 8 faults.",
	} {
		if !strings.Contains(words(out.String()), want) {
			t.Errorf("the summary lacks %q:\n%s", want, &out)
		}
	}
	if got := outageTile(partitions); got.Value != "0 of 1" {
		t.Errorf("the tile is %v, want no budget met", got)
	}
}

func TestLowerBoundIsNotShownAsWithinBudget(t *testing.T) {
	view := trialViews([]Fault{{Witness: "seen", BudgetMS: 32000, OutageMS: 29970, LowerBound: true}})[0]
	if view.Tone != "bad" || view.Rows[0].Tone != "bad" || view.Outage.Median != "≥ 29.97 s" {
		t.Errorf("got %+v", view)
	}
}
