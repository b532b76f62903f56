// Package vaultmatch provides Gomega matchers for the state of a Vault on Kubernetes. A failure message
// names each pod that does not match, the state that it reports, and when its readiness last changed:
//
//	vault, err := target.Find(ctx, config, target.Options{Namespace: "vault"})
//	...
//	Eventually(ctx, vault.State).WithPolling(time.Second).Should(HaveOneActive())
//
// The matchers work with or without Ginkgo. Each takes the result of one method of [target.Target],
// which Eventually and Consistently poll until their timeout:
//
//	vault.State            HaveOneActive, HaveSuccessorOf, BeUnsealed, BeSealed, BeHealthy
//	vault.RaftServers      HaveVoters
//	vault.ActiveEndpoints  RouteOnlyTo
//
// Each call of State queries every pod through the API server, so give Eventually a polling interval of
// at least half a second, and a context or a timeout.
package vaultmatch

import (
	"fmt"
	"slices"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// HaveOneActive succeeds if exactly one pod reports that it is active. Pods that do not respond are not
// counted.
func HaveOneActive() types.GomegaMatcher {
	return podsMatcher("HaveOneActive", func(states []target.PodState) string {
		if found := pick(states, active); len(found) != 1 {
			return fmt.Sprintf("%d of %d Vault pods report that they are active, want one: %s", len(found), len(states), describePods(states))
		}
		return ""
	}, func(states []target.PodState) string {
		return describePods(pick(states, active)) + ", and no other pod is"
	})
}

// HaveSuccessorOf succeeds if a pod other than the named one reports that it is active. A partitioned pod
// may still report that it is active too; use HaveOneActive to detect that.
func HaveSuccessorOf(pod string) types.GomegaMatcher {
	successors := func(states []target.PodState) []target.PodState {
		return pick(states, func(s target.PodState) bool { return active(s) && s.Pod.Name != pod })
	}
	return podsMatcher("HaveSuccessorOf", func(states []target.PodState) string {
		if len(successors(states)) == 0 {
			return fmt.Sprintf("no pod has taken over from %s, want another pod to be active: %s", pod, describePods(states))
		}
		return ""
	}, func(states []target.PodState) string {
		return fmt.Sprintf("another pod has taken over from %s: %s", pod, describePods(successors(states)))
	})
}

// BeUnsealed succeeds if every pod reports that it is unsealed. It does not check the number of pods;
// BeHealthy does.
func BeUnsealed() types.GomegaMatcher {
	return allPods("BeUnsealed", "unsealed", target.PodState.Unsealed)
}

// BeSealed succeeds if every pod reports that it is initialized and sealed.
func BeSealed() types.GomegaMatcher {
	return allPods("BeSealed", "sealed", func(s target.PodState) bool { return s.Err == nil && s.Initialized && s.Sealed })
}

// BeHealthy succeeds if Vault is healthy: all replicas exist, each is Ready and unsealed, and exactly one is
// active. Standbys need not be Ready if only the active pod passes the readiness probe.
func BeHealthy(vault *target.Target) types.GomegaMatcher {
	condition := func(states []target.PodState) string {
		if slices.ContainsFunc(states, func(s target.PodState) bool { return s.OnlyActiveReady }) {
			return "unsealed"
		}
		return "Ready and unsealed"
	}
	return podsMatcher("BeHealthy", func(states []target.PodState) string {
		if err := vault.Healthy(states); err != nil {
			return fmt.Sprintf("%v, want all %d Vault pods %s and one of them active: %s", err, vault.Replicas, condition(states), describePods(states))
		}
		return ""
	}, func(states []target.PodState) string {
		return fmt.Sprintf("all %d Vault pods are %s, and one of them is active: %s", len(states), condition(states), describePods(states))
	})
}

// podsMatcher returns a matcher for the state of all pods. A Vault without pods never matches.
func podsMatcher(name string, wrong, right func([]target.PodState) string) types.GomegaMatcher {
	return matcher[[]target.PodState]{
		Name: name, From: "Target.State", Right: right,
		Wrong: func(states []target.PodState) string {
			if len(states) == 0 {
				return "no Vault pods found"
			}
			return wrong(states)
		},
	}
}

// allPods returns a matcher for a condition that every pod must meet.
func allPods(name, what string, is func(target.PodState) bool) types.GomegaMatcher {
	return podsMatcher(name, func(states []target.PodState) string {
		others := pick(states, func(s target.PodState) bool { return !is(s) })
		if len(others) == 0 {
			return ""
		}
		return fmt.Sprintf("%s; want all %d Vault pods %s", describePods(others), len(states), what)
	}, func(states []target.PodState) string {
		return fmt.Sprintf("all %d Vault pods are %s", len(states), what)
	})
}

// active reports whether a pod reports itself as active.
func active(s target.PodState) bool { return s.Err == nil && s.IsSelf }

// pick returns the states for which is holds.
func pick(states []target.PodState, is func(target.PodState) bool) []target.PodState {
	return slices.DeleteFunc(slices.Clone(states), func(s target.PodState) bool { return !is(s) })
}
