package rehearsal

import (
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

var reh01 = conformance.Check{
	ID: "REH-01", Area: area, Level: conformance.Must, Rehearsal: true, Needs: conformance.NeedStandby,
	Title:     "each standby restarts, is unsealed and rejoins",
	Profiles:  conformance.ProfileQuick | conformance.ProfileFailover | conformance.ProfileCluster,
	Gate:      conformance.GateUnprovenUnsealer,
	Assertion: "each standby recovers from a graceful restart: it starts, rejoins the cluster, is unsealed and connects to the active pod",
	Source:    "hashicorp/vault#14833, #28626 and #31634: credentials, data and settings that are needed only at startup",
	Observe:   "deletes one standby at a time with its grace period and reads sys/health (ha_connection_healthy) on every pod; if a standby does not recover, reads its container statuses and Vault's log and restarts no other pod. Skips the standby whose volume REH-02 replaces",
	Timeout:   time.Hour, // covers many pods; each has its own timeout
	Restarts:  "deletes each standby in turn",
	Duration:  22 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A standby did not recover from a restart",
		Impact:  "The next upgrade of its node would have caused an outage.",
		Fix:     "Find the cause in the pod's log, and fix it before any other pod restarts.",
	},
	Injections: conformance.Injections{PerStandby: 1},
}

var _ = conformance.Assert(reh01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("verifying that Vault can lose a standby")
	states, err := checkPreconditions(ctx, r)
	if err != nil {
		return err
	}
	standbys := standbysOf(states)
	if len(standbys) > 1 && r.Runs(reh02.ID) {
		// A restart with an empty volume proves as much, because the old data is never read again.
		if _, why, err := replaceable(ctx, r, standbys[0].Pod); err == nil && why == "" {
			r.Omit("pod %s, which %s restarts", standbys[0].Pod.Name, reh02.ID)
			standbys = standbys[1:]
		}
	}

	r.By("restarting each standby in turn")
	var slowest time.Duration
	recovered, err := inTurn(standbys, func(s target.PodState) (bool, error) {
		restarted, err := standby.RestartCounted(ctx, r, s.Pod)
		if restarted.Led == s.Pod.Name {
			r.Omit("pod %s, which became active while another standby was restarting", s.Pod.Name)
			return false, nil
		}
		slowest = max(slowest, restarted.Took)
		if err == nil && restarted.Leads != restarted.Led { // no later check could start its load without a route
			err = trial.RoutingConverged(ctx, r)
		}
		return true, err
	})
	r.Measure("standbys_back_total", float64(recovered))
	r.Measure("slowest_restart_ms", float64(slowest.Milliseconds()))
	if err != nil {
		return err
	}
	g.Expect(recovered).To(includeAStandby(r))
	return nil
})

// includeAStandby matches the number of recovered standbys. Without a restart, the rehearsal has no evidence.
func includeAStandby(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(recovered int) error {
		if recovered == 0 {
			return r.Inconclusive("no standby was restarted: each one became active before its turn")
		}
		return nil
	})
}

// inTurn restarts the standbys one at a time, and stops at the first that does not recover.
func inTurn(standbys []target.PodState, restart func(target.PodState) (done bool, err error)) (recovered int, err error) {
	for _, s := range standbys {
		done, err := restart(s)
		if err != nil {
			return recovered, fmt.Errorf("%w (%d of %d standbys recovered before this one)", err, recovered, len(standbys))
		}
		if done {
			recovered++
		}
	}
	return recovered, nil
}
