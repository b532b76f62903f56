package isolation

import (
	policyv1 "k8s.io/api/policy/v1"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

// withUnreadyStandbys returns the finding for a Vault whose standbys fail the readiness probe, and that has at most one
// PodDisruptionBudget. No budget suits it: one either blocks a drain forever or permits every eviction.
func withUnreadyStandbys(budgets []policyv1.PodDisruptionBudget, replicas int) error {
	if len(budgets) == 0 {
		missing := noBudget
		missing.Fix = readiness.StandbysAreNotReady.Fix
		return missing.Errorf("", "no PodDisruptionBudget selects the Vault pods, so a drain can evict all of them at once; "+
			"one would block drains instead, because only the active pod is Ready")
	}
	b := budgets[0]
	required := replicas - readiness.Disruptions(b, replicas)
	policy := b.Spec.UnhealthyPodEvictionPolicy
	effect := "the active pod can never be evicted, so the drain of its node hangs, and all standbys can be evicted at once"
	switch {
	case required == 0:
		effect = "a drain can evict all pods at once"
	case required > 1 && (policy == nil || *policy != policyv1.AlwaysAllow):
		effect = "no pod can be evicted, and every drain hangs"
	}
	return readiness.StandbysAreNotReady.Errorf("PodDisruptionBudget "+b.Name,
		"PodDisruptionBudget %s requires %d of %d pods to be Ready, and only the active pod passes the readiness probe: %s",
		b.Name, required, replicas, effect)
}
