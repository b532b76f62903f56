package fault

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Permit is the result of [Env.Decide]. vaultproof deletes and evicts Vault's pods only through it, which the linter
// enforces.
type Permit struct {
	env  *Env
	pods []corev1.Pod
}

// Delete deletes a pod of the decision, and never its replacement.
func (p Permit) Delete(ctx context.Context, pod *corev1.Pod, options ...kube.DeleteOption) error {
	if err := p.covers(pod); err != nil {
		return err
	}
	return kube.RestartPod(ctx, p.env.Client, pod, options...)
}

// evict is like Delete, with the results of kube.Evict.
func (p Permit) evict(ctx context.Context, pod *corev1.Pod) (refusal string, _ error) {
	if err := p.covers(pod); err != nil {
		return "", err
	}
	return kube.Evict(ctx, p.env.Client, pod)
}

func (p Permit) covers(pod *corev1.Pod) error {
	if !slices.ContainsFunc(p.pods, func(own corev1.Pod) bool { return own.Name == pod.Name && own.UID == pod.UID }) {
		return fmt.Errorf("no decision permits the disruption of pod %s: pass it to Env.Decide first", pod.Name)
	}
	return nil
}
