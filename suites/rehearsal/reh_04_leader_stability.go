package rehearsal

import (
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// reh04 does not block the faults: an extra election causes an outage of seconds, not a lasting one.
var reh04 = conformance.Check{
	ID: "REH-04", Area: area, Level: conformance.Must, Needs: conformance.NeedStandby,
	Title:     "restarting a standby causes no election",
	Profiles:  conformance.ProfileFailover,
	Assertion: "restarting a standby does not trigger a leader election",
	Source:    "hashicorp/vault#24995, #14153 and #23599: a rolling update caused one election per pod",
	Observe:   "compares which pod is active, and since when, before and after each restart by REH-01, or restarts a standby itself. A single election may be a coincidence, so the check then restarts another standby",
	Timeout:   2*standby.BackWithin + 3*time.Minute,
	Restarts:  "deletes a standby, unless REH-01 already did",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Restarting a standby triggers a leader election",
		Impact:  "A rolling update causes one outage per pod instead of one in total.",
		Fix:     "Check for a preStop hook that makes the active pod step down, keep the pod's network up until Vault exits, and run Vault 1.18 or later.",
	},
}

var _ = conformance.Assert(reh04, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	all := standby.All(ctx, r)
	for len(all) == 0 || len(all) <= enough && len(withElection(all)) == 1 {
		r.By("restarting a standby")
		states, err := checkPreconditions(ctx, r)
		if err != nil {
			return err
		}
		one, err := standby.RestartCounted(ctx, r, another(standbysOf(states), all).Pod)
		if err != nil {
			return err
		}
		all = append(all, one)
	}

	r.By("counting the elections that followed a restart")
	r.Measure("restarts_total", float64(len(all)))
	r.Measure("leaderships_lost_total", float64(len(withElection(all))))
	g.Expect(all).To(triggerAtMostOneElection())
	if len(withElection(all)) > 0 {
		r.PassesAs("only 1 of %d standby restarts was followed by an election", len(all))
	}
	return nil
})

// another returns the first standby that has not been restarted yet or, if all have, the first standby.
func another(standbys []target.PodState, restarted []standby.Restarted) target.PodState {
	for _, s := range standbys {
		if !slices.ContainsFunc(restarted, func(one standby.Restarted) bool { return one.Pod == s.Pod.Name }) {
			return s
		}
	}
	return standbys[0]
}

// enough is the number of restarts after which a single election counts as a coincidence.
const enough = 2

// withElection returns the standby restarts that were followed by an election, even one that the same pod won.
func withElection(all []standby.Restarted) []standby.Restarted {
	return slices.DeleteFunc(slices.Clone(all), func(one standby.Restarted) bool { return !one.Elected() })
}

// won describes the result of the election after a restart.
func won(one standby.Restarted) string {
	if one.Led == one.Leads {
		return one.Leads + ", the previous leader, was re-elected"
	}
	return one.Leads + " took over from " + one.Led
}

// triggerAtMostOneElection fails if two or more of the run's restarts triggered an election.
func triggerAtMostOneElection() OmegaMatcher {
	return conformance.Matcher(func(all []standby.Restarted) error {
		some := withElection(all)
		if len(some) < 2 {
			return nil
		}
		return fmt.Errorf("%d of %d standby restarts triggered a leader election (first the restart of %s, after which %s): a rolling update causes one outage per pod; "+
			"check whether a lifecycle hook makes the active pod step down or the pod's network is shut down before Vault exits, and run Vault 1.18 or later, which uses Raft pre-vote", len(some), len(all), some[0].Pod, won(some[0]))
	})
}
