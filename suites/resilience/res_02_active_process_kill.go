package resilience

import (
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var res02 = conformance.Check{
	ID: "RES-02", Area: area, Level: conformance.Must,
	Title:     "service resumes after the active Vault is killed",
	Profiles:  conformance.ProfileQuick | conformance.ProfileFailover,
	Assertion: "after SIGKILL of the active Vault process, service resumes within the budget",
	Source:    "raft election with performance multiplier 1; vault#18117",
	Observe:   "open-loop load through the active Service; timeline of leaders, labels and endpoints",
	Trials:    3,
	Timeout:   60 * time.Minute,
	Needs:     conformance.NeedStandby,
	Breaks:    "sends SIGKILL to the active Vault",
	Uses:      conformance.PrivilegedPods,
	Duration:  25 * time.Second,
	// With performance_multiplier 1, a follower detects the loss of the leader after 1 to 3 s (every 1 to 2 s
	// it checks whether the last contact is older than 1 s). One election round of 1 to 2 s is lost if the
	// first follower requests votes before the second has detected the loss, and another if its connection to
	// that follower went stale in a restart. 3 s is typical; 5.1 s was measured with both delays.
	Budget: conformance.Budget{P95: 7 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Failover takes too long when Vault is killed",
		Impact:  "Every crash causes a longer outage than necessary.",
		Fix:     "Set raft's performance_multiplier to 1, the value recommended for production.",
		Example: "storage \"raft\" { performance_multiplier = 1 }   # in the existing stanza\n",
	},
	Injections: conformance.Injections{UntilTakeover: true},
}

var _ = conformance.Assert(res02, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("killing the active Vault under load")
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make:   atActive(r, catalog.ProcessKill, 0),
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
