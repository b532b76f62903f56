package routing

import (
	"fmt"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
)

var act02 = conformance.Check{
	ID: "ACT-02", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "the only ready address in the active Service's EndpointSlices is the active pod's IP",
	Source:    "vault-helm#326",
	Observe:   "EndpointSlices of the active Service, compared with sys/leader of every pod; if no Service selects on the active label, a request to each pod and the endpoints of any Service named *-active",
	Needs:     conformance.NeedStandby,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The active Service also routes to other pods",
		Impact:  "Some requests go to pods that are sealed, no longer exist or only forward them.",
		Fix:     "Add the active label to the Service's selector.",
		Example: `selector:
  vault-active: "true"
`,
	},
}

var _ = conformance.Assert(act02, conformance.Conformance, func(ctx ginkgo.SpecContext, g gomega.Gomega, r *conformance.Case) error {
	if r.Target.ActiveService == "" {
		return noService(r.Target)
	}
	states, err := r.Target.State(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	active, err := target.OnlyActive(states)
	if err != nil {
		for _, s := range states {
			if s.Err != nil { // this pod may be the active one
				return r.ObservationError(fmt.Errorf("%w; pod %s: %w", err, s.Pod.Name, s.Err))
			}
		}
		return err
	}
	endpoints, err := r.Target.ActiveEndpoints(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	if !trial.LeadsToActive(trial.TraitsOf(ctx, r)) {
		if err := namedActive(ctx, r, active.Pod.Name); err != nil {
			return err
		}
		var ready []string
		for _, e := range endpoints {
			ready = append(ready, e.Address)
		}
		return allServe(ctx, r, states, ready)
	}
	g.Expect(endpoints).To(vaultmatch.RouteOnlyTo(active.Pod.Name))
	return nil
})

func noService(t *target.Target) error {
	return fmt.Errorf("no Service in namespace %s selects the Vault pods; want one that routes clients to the active pod", t.Namespace)
}
