package rehearsal

import (
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// reh06 is no gate, because a late unseal is a stop condition at any time of a run.
var reh06 = conformance.Check{
	ID: "REH-06", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Title:     "every restarted Vault is unsealed in time",
	Profiles:  conformance.ProfileFailover,
	Assertion: "every Vault process that starts during the run is unsealed within the budget of RES-08",
	Source:    "NVIDIA/nvcf#1625: a sidecar tried to unseal before Vault was listening, treated the attempt as successful and slept for a minute",
	Observe:   "measures how long each pod is sealed or keeps exiting, from the start of the run to its end; restarts a standby unless another check has",
	Timeout:   standby.BackWithin + conformance.DefaultTimeout,
	Restarts:  "deletes a standby, unless REH-01 already did",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A restarted pod stays sealed for too long",
		Impact:  "Until the pod is unsealed, one more pod failure causes an outage. If all pods restart, the outage lasts as long as the delay.",
		Fix:     "Configure the unsealer to poll every few seconds, and to retry immediately if Vault is not listening yet.",
	},
}

var _ = conformance.Assert(reh06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if len(standby.All(ctx, r)) == 0 {
		r.By("restarting a standby")
		states, err := checkPreconditions(ctx, r)
		if err != nil {
			return err
		}
		if _, err := standby.RestartCounted(ctx, r, standbysOf(states)[0].Pod); err != nil {
			return err
		}
	}

	r.By("checking how long the restarted pods stayed sealed")
	r.Note("evaluating the record so far") // the end of the run evaluates the rest
	p := promisecheck.Reunseal(r.Log.Events())
	r.Measure("slowest_unseal_ms", p.LongestMS)
	g.Expect(p.Violations).To(BeEmpty(), r.Violations(p))
	return nil
})
