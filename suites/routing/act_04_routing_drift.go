package routing

import (
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// routingDrift returns an error if the Service routed to other pods than the active one for longer than the budget
// between two faults. The comparison after a trial ends at its first match, so it misses a label that flaps.
func routingDrift(r *conformance.Case, events []timeline.Event, from, to time.Time) error {
	states := slices.DeleteFunc(slices.Clone(events), func(e timeline.Event) bool {
		return e.Kind != timeline.Leader && e.Kind != timeline.Gap && e.Kind != timeline.Endpoints
	})
	var errs []error
	for _, quiet := range trial.Lulls(events, from, to) {
		if quiet.To.Sub(quiet.From) <= r.Budget {
			continue
		}
		if astray := probe.Route(states, r.Target.ActiveService, quiet.From, quiet.To).Astray; astray > r.Budget {
			errs = append(errs, trial.InconclusiveIfBusy(r, events, quiet.From, quiet.To, trial.RoutingLost.Errorf("",
				"no fault was being injected between %s and %s, but for %s the active pod was not the only endpoint of "+
					"Service %s, budget %s",
				trial.Clock(quiet.From), trial.Clock(quiet.To), trial.Round(astray), r.Target.ActiveService, r.Budget)))
		}
	}
	return trial.JoinErrors(errs)
}
