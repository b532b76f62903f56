package ops

import (
	"errors"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

var ops20 = conformance.Check{
	ID: "OPS-20", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedStandby, Since: "1.19",
	Title:     "every standby is connected to the active pod",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "every standby is connected to the active pod, and none was removed from the cluster",
	Source:    "Vault API documentation, sys/health: status 474 and 530; hashicorp/vault#31732",
	Observe:   "reads ha_connection_healthy and removed_from_cluster from sys/health on each standby",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A standby is disconnected from the active pod",
		Impact:  "Requests sent to the standby fail, and it cannot take over.",
		Fix: "A restart can cost the cluster its quorum while another pod is down, so check the others first. Then " +
			"restart the standby. If it was removed from the Raft cluster, restart it with an empty volume.",
	},
}

var _ = conformance.Assert(ops20, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	states := conformance.Observe(r.Target.State(ctx))
	removed := standby.Removed(states)
	g.Expect(removed).To(Succeed(), removed)
	standbys := 0
	for _, s := range states {
		switch {
		case s.Err != nil:
			r.Unchecked("pod "+s.Pod.Name, s.Err)
		case !s.Unsealed():
			r.Omit("pod %s, which is sealed", s.Pod.Name)
		case !s.IsSelf:
			standbys++
		}
	}
	if standbys == 0 {
		return r.Inconclusive("no pod is an unsealed standby, so there is no connection to check")
	}
	var disconnected *standby.Lost
	err := standby.Connected(ctx, r.Target, states)
	g.Expect(errors.As(err, &disconnected)).To(BeFalse(), conformance.Because("%w", err))
	return r.ObservationError(err)
})
