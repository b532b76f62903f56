package resilience

import (
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var res01 = conformance.Check{
	ID: "RES-01", Area: area, Level: conformance.Must,
	Title:     "service resumes after the active pod is deleted",
	Profiles:  conformance.ProfileFailover,
	Assertion: "after a graceful delete of the active pod, service resumes within the budget",
	Source:    "raft step-down on SIGTERM; vault#21473",
	Observe:   "open-loop load through the active Service; timeline of leaders, labels and endpoints",
	Trials:    3,
	Timeout:   60 * time.Minute, // covers many trials; each has its own timeout
	Needs:     conformance.NeedStandby,
	Breaks:    "deletes the active pod",
	Duration:  90 * time.Second,
	// A graceful delete transfers leadership. Vault gives running requests 0.5 s to finish before it steps
	// down, the new leader needs a moment to take over, and the cluster network needs about as long to follow.
	// 0.7 to 0.9 s is typical on two cores; kube-proxy's default of one sync per second adds up to 1 s.
	//
	// Raft may transfer leadership to a former leader whose two peers have both restarted since. Its
	// connections to them are stale, so it gets no vote. The hardened stack detects this within a second and
	// stops Vault, so that the other pods elect a leader as after a SIGKILL (RES-02); without it, Vault is
	// unavailable for 11 s. This affects one transfer in twenty when pods are only stopped. It affected one in
	// five in a run with all faults, after which every pod has been the leader.
	Budget: conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Failover takes too long when the active pod is deleted",
		Impact:  "Every rollout and every node drain causes an outage.",
		Fix: "Make sure that Vault receives SIGTERM immediately, " +
			"so that it transfers leadership, and set raft's performance_multiplier to 1.",
		Example: "storage \"raft\" { performance_multiplier = 1 }   # in the existing stanza\n",
	},
	Injections: conformance.Injections{UntilTakeover: true},
}

var _ = conformance.Assert(res01, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("deleting the active pod under load")
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make:   atActive(r, catalog.PodDelete, 0),
		Outage: r.Budget,
	}, afterEachTrial(ctx, r, func(g Gomega, res trial.Result) {
		g.Expect(res).To(failOverToStandby())
	}))
	if err != nil {
		return err
	}
	r.By("comparing the outages with the budget")
	g.Expect(results).To(stayWithin(r, r.Budget))
	return nil
})
