package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// errOnlyPod means that a disruption lacks the consent of [Env.RestartOnlyPod].
var errOnlyPod = errors.New("restarting the only pod of a Vault cannot be undone")

// checkOnlyPod requires consent to stop the only pod. No standby can show beforehand that such a pod would return.
func (e *Env) checkOnlyPod(ctx context.Context, d Disruption) error {
	if e.RestartOnlyPod || e.Upgrading || d.Repair {
		return nil
	}
	killedByKubelet := slices.DeleteFunc(slices.Clone(d.Impaired), func(p corev1.Pod) bool {
		return !slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.LivenessProbe != nil })
	})
	for _, pod := range slices.Concat(d.Pods, killedByKubelet) {
		only, err := e.isOnlyPod(ctx, pod)
		if err != nil {
			return fmt.Errorf("cannot verify that Vault has other pods than %s: %w", pod.Name, err)
		}
		if only {
			return fmt.Errorf("%w, and this disruption can restart pod %s: back up its data and unseal keys, then pass "+
				"--restart-only-pod, or set the option RestartOnlyPod in a Go program", errOnlyPod, pod.Name)
		}
	}
	return nil
}

// isOnlyPod also reads the workload, which may have been scaled down since its discovery.
func (e *Env) isOnlyPod(ctx context.Context, pod corev1.Pod) (bool, error) {
	if !e.ofVault(pod) {
		return false, nil
	}
	if e.Target != nil && e.Target.Replicas == 1 {
		return true, nil
	}
	return podspec.IsOnlyReplica(ctx, e.Client, e.Container, &pod)
}
