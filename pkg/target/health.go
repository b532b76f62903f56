package target

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// Healthy returns nil if Vault is healthy: all replicas exist and are unsealed, exactly one is active, and each is
// [PodState.ReadyAsDesigned]. Otherwise the error describes the first problem.
func (t *Target) Healthy(states []PodState) error {
	if len(states) != t.Replicas {
		return fmt.Errorf("%d of %d Vault pods exist", len(states), t.Replicas)
	}
	for _, s := range states {
		switch {
		case s.Err != nil:
			return fmt.Errorf("pod %s does not respond: %w", s.Pod.Name, s.Err)
		case s.Removed:
			return fmt.Errorf("pod %s was removed from the Raft cluster, and can rejoin only with an empty volume", s.Pod.Name)
		case !s.Initialized:
			return fmt.Errorf("pod %s is not initialized", s.Pod.Name)
		case s.Sealed:
			return fmt.Errorf("pod %s is sealed", s.Pod.Name)
		case !s.ReadyAsDesigned():
			return fmt.Errorf("pod %s is not Ready%s", s.Pod.Name, s.whyNotReady())
		}
	}
	_, err := OnlyActive(states)
	return err
}

// ReadyAsDesigned reports whether Kubernetes shows what the deployment expects of a healthy pod in this role. That is
// Ready, except for a standby that fails its readiness probe by design, which only has to run. A former active pod that
// is still Ready is healthy too: the routing promise evaluates how long that lasts.
func (s PodState) ReadyAsDesigned() bool {
	if s.OnlyActiveReady && !s.IsSelf {
		return s.Pod.DeletionTimestamp == nil && kube.ContainersRunning(&s.Pod)
	}
	return s.Ready()
}

// whyNotReady returns a message suffix for a pod whose Vault is unsealed, or "" if its status shows no reason.
func (s PodState) whyNotReady() string {
	if s.Pod.DeletionTimestamp != nil {
		return ": it is terminating"
	}
	statuses := s.Pod.Status.ContainerStatuses
	if at := slices.IndexFunc(statuses, func(c corev1.ContainerStatus) bool { return c.State.Running == nil }); at >= 0 {
		return ": container " + statuses[at].Name + " is not running"
	}
	if at := slices.IndexFunc(statuses, func(c corev1.ContainerStatus) bool { return !c.Ready }); at >= 0 {
		return ": Vault is unsealed, but the probes of container " + statuses[at].Name + " have not succeeded"
	}
	return ""
}

// OnlyActiveReady reports whether a pod fails its readiness probe by design while it is a standby.
func (t *Target) OnlyActiveReady(pod *corev1.Pod) bool {
	return t.ReadinessOfStandby(pod) == podspec.StandbyNotReady
}

// ReadinessOfStandby returns what a pod's readiness probes report while it is a standby. The pod's own spec takes
// precedence, because a rollout can change the probe. A service mesh rewrites it, though.
func (t *Target) ReadinessOfStandby(pod *corev1.Pod) podspec.StandbyReadiness {
	if own := podspec.ReadinessOfStandby(pod.Spec, t.Container); own != podspec.StandbyUnclear {
		return own
	}
	return t.standbys
}
