package routing

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

func TestRoutingDrift(t *testing.T) {
	r := &conformance.Case{Budget: 8 * time.Second, Target: &target.Target{ActiveService: "vault-active"}}
	for name, c := range map[string]struct {
		wrong [][2]float64 // when the Service also routes to a standby
		fails bool
	}{
		"never":          {},
		"during a fault": {wrong: [][2]float64{{11, 29}}},
		"briefly":        {wrong: [][2]float64{{35, 37}}},
		"flapping":       {wrong: [][2]float64{{35, 39}, {40, 44}, {45, 49}}, fails: true},
	} {
		events := []timeline.Event{
			event(timeline.Leader, "a", "active", 0), event(timeline.Endpoints, "vault-active", "a", 0),
			event(timeline.Fault, "RES-01#1", "injecting", 10), event(timeline.Fault, "RES-01#1", "recovered", 30),
		}
		for _, w := range c.wrong {
			events = append(events,
				event(timeline.Endpoints, "vault-active", "a,b", w[0]), event(timeline.Endpoints, "vault-active", "a", w[1]))
		}
		timeline.Sort(events)
		if err := routingDrift(r, events, sec(0), sec(60)); conformance.IsFailure(err) != c.fails {
			t.Errorf("%s: got %v, want failure %t", name, err, c.fails)
		}
	}
}

func TestLowerBoundIsAnOverrun(t *testing.T) {
	fault := report.Fault{ID: "RES-05#1", Check: "RES-05", OutageMS: 29970, BudgetMS: 32000, LowerBound: true}
	if overruns([]report.Fault{fault}, target.Traits{}) == nil {
		t.Error("an outage that the undo ended met its budget")
	}
}
