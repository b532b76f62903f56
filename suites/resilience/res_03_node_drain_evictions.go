package resilience

import (
	"context"
	"fmt"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/readiness"
)

// evictionInterval is how often evictions are tried while a drained pod recovers.
const evictionInterval = time.Second

// drainedPod is an evicted pod, and the number of Vault pods required for quorum.
type drainedPod struct {
	name       string
	majority   int
	readStates func(context.Context) ([]target.PodState, error) // returns the state of all pods
}

// checkEvictions tries a dry-run eviction of each other pod while this one is down. An eviction that would lose
// quorum must be refused, because the next node drain does not check Vault's state. done reports whether the pod is
// back. A failure must occur twice: a PodDisruptionBudget's status lags behind the pods, and a readiness probe that
// is delayed on a busy node briefly makes a pod not Ready.
func (d drainedPod) checkEvictions(ctx context.Context, r *conformance.Case) (done bool, err error) {
	done, err = d.tryEvictions(ctx, r)
	if !conformance.IsFailure(err) {
		return done, err
	}
	if timeline.Sleep(ctx, evictionInterval) != nil {
		return false, r.ObservationError(err)
	}
	return d.tryEvictions(ctx, r)
}

func (d drainedPod) tryEvictions(ctx context.Context, r *conformance.Case) (done bool, err error) {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return false, r.ObservationError(err)
	}
	serves := func(pod *corev1.Pod) bool {
		return target.PodState{Pod: *pod, OnlyActiveReady: r.Traits.OnlyActiveReady}.ReadyAsDesigned()
	}
	serving := 0
	for i := range pods {
		if pods[i].Name != d.name && serves(&pods[i]) {
			serving++
		}
	}
	for i := range pods {
		if pods[i].Name == d.name || !serves(&pods[i]) { // an unhealthy pod can always be evicted
			continue
		}
		refusal, err := kube.TryEviction(ctx, r.Target.Client, &pods[i])
		if err != nil {
			return false, r.ObservationError(err)
		}
		if refusal != "" {
			continue
		}
		more, err := evictable(ctx, r, &pods[i], serving)
		if err != nil {
			return false, r.ObservationError(err)
		}
		if serving-more >= d.majority {
			continue
		}
		states, err := d.readStates(ctx) // read after the eviction: the pod may have just started on another node
		if err != nil {
			return false, r.ObservationError(err)
		}
		if done, err := d.admittedInTime(pods[i].Name, serving-more, states); done || err != nil {
			if r.Traits.OnlyActiveReady {
				err = readiness.StandbysAreNotReady.Wrap("", err)
			}
			return done, err
		}
	}
	return false, nil
}

// watchReturn tries evictions from when the node is uncordoned until the pod is back. With a slow unsealer and a
// readiness probe that passes early, the pod is Ready but sealed, and a rollout or the next drain evicts another one.
func (d drainedPod) watchReturn(ctx context.Context, r *conformance.Case) error {
	recovered := func() (bool, error) {
		done, err := d.checkEvictions(ctx, r)
		if conformance.IsFailure(err) {
			return false, conformance.Violation(err)
		}
		return done, err
	}
	err := r.Intercept(ctx, func(g Gomega) {
		g.Eventually(recovered).Within(res03.Timeout).WithPolling(evictionInterval).Should(BeTrue(),
			r.Inconclusive("pod %s has not recovered", d.name))
	})
	if ctx.Err() != nil && !conformance.IsFailure(err) {
		return nil // the trial ended the watch, and evaluates the recovery itself
	}
	return err
}

// admittedInTime evaluates an eviction that was admitted during another pod's drain and would leave too few pods.
// back reports whether the drained pod is serving again.
func (d drainedPod) admittedInTime(admitted string, left int, states []target.PodState) (back bool, err error) {
	seen := "does not exist"
	for _, s := range states {
		if s.Pod.Name != d.name {
			continue
		}
		if s.ReadyAsDesigned() && (s.Unsealed() || s.Err != nil) { // the seal status of a Ready but unresponsive pod is unknown
			return s.Unsealed(), nil
		}
		seen = fmt.Sprintf("has not recovered (Ready %t, unsealed %t)", s.Ready(), s.Unsealed())
	}
	return false, fmt.Errorf("the API server would evict pod %s while the previously evicted pod %s %s, leaving %d pods where "+
		"quorum requires %d; a PodDisruptionBudget must refuse the eviction until that pod is unsealed (hashicorp/vault-helm#522)",
		admitted, d.name, seen, left, d.majority)
}

// evictable returns how many pods, including this one, the API server would evict now: as many as the
// PodDisruptionBudget allows, or all serving pods if none exists.
func evictable(ctx context.Context, r *conformance.Case, pod *corev1.Pod, serving int) (int, error) {
	if r.Traits.OnlyActiveReady { // evicting a standby does not change what a budget counts
		return serving, nil
	}
	budgets, err := r.Target.Client.PolicyV1().PodDisruptionBudgets(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return 0, fmt.Errorf("listing the PodDisruptionBudgets of namespace %s: %w", r.Target.Namespace, err)
	}
	return disruptionsAllowed(pod, budgets.Items, serving), nil
}

// disruptionsAllowed computes evictable's result from the PodDisruptionBudgets.
func disruptionsAllowed(pod *corev1.Pod, budgets []policyv1.PodDisruptionBudget, serving int) int {
	allowed := serving
	for _, b := range budgets {
		if kube.SelectorMatches(b.Spec.Selector, pod.Labels) {
			allowed = min(allowed, max(1, int(b.Status.DisruptionsAllowed)))
		}
	}
	return allowed
}
