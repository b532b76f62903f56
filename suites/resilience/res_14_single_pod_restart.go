package resilience

import (
	"context"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

// RES-14 has no built-in budget: the outage is the pod's shutdown and startup, which depend on the cluster and not on
// Vault.
var res14 = conformance.Check{
	ID: "RES-14", Area: area, Level: conformance.Must,
	Title:     "a single-pod Vault restarts with its data",
	Profiles:  conformance.ProfileFailover,
	Assertion: "after a graceful restart, a single-pod Vault is unsealed, has its data and serves clients again",
	Source:    "konstructio/kubefirst#1906",
	Observe: "graceful delete of the pod; load through the Service; cluster_id before and after. " +
		"The outage is reported, and has no budget unless --budgets sets one",
	Trials:  3,
	Timeout: 60 * time.Minute, // covers many trials; each has its own timeout
	Needs:   conformance.NeedOnePod,
	Breaks:  "deletes the only pod",

	Duration: 45 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The only pod does not recover from a restart",
		Impact:  "Every node upgrade or eviction is an outage that lasts until an operator acts.",
		Fix:     "Keep the data on a PersistentVolumeClaim, and use auto-unseal or an unsealer that watches the pod.",
	},
}

var twoWriters = conformance.Cause{
	ID: "storage-without-lock", Risk: conformance.RiskData, KeepsTitle: true, Fix: "Run Vault in a StatefulSet.",
}

var _ = conformance.Assert(res14, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.Traits.Deployment && !r.Traits.HasStorageLock() {
		r.WarnOf(twoWriters, "%s starts a new pod while the old one is still stopping, and the storage has no lock, "+
			"so two Vault servers can write the same data after a delete or an eviction; "+
			"a StatefulSet prevents that. This run stops the pod before deleting it", r.Target.Workload())
	}
	r.By("deleting the only pod under load")
	var before cluster
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(ctx context.Context, states []target.PodState, active target.PodState) (_ fault.Fault, err error) {
			before, err = clusterOf(ctx, r, states)
			if err != nil {
				return nil, err
			}
			return &fault.PodDelete{Env: r.Faults, Pod: active.Pod.Name}, nil
		},
		Outage: r.Budget,
	}, afterEachTrial(ctx, r, func(g Gomega, _ trial.Result) {
		states := conformance.Observe(r.Target.State(ctx))
		g.Expect(clusterOf(ctx, r, states)).To(beSameClusterAs(before))
	}))
	if err != nil {
		return err
	}
	r.By("comparing the outages with the budget")
	g.Expect(results).To(stayWithinOptionalBudget(r))
	return nil
})
