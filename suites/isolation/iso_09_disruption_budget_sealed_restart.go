package isolation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// restartSealed deletes a pod and sets a hold on its replacement so that it stays sealed. It returns the replacement
// once its containers are running.
func (e evictor) restartSealed(ctx context.Context, old *corev1.Pod) (*corev1.Pod, error) {
	if err := e.journal.Begin(e.hold(old.Name)); err != nil {
		return nil, err
	}
	pods := e.client.CoreV1().Pods(e.namespace)
	err := pods.Delete(ctx, old.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &old.UID}})
	if err != nil {
		return nil, fmt.Errorf("deleting pod %s/%s: %w", e.namespace, old.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, sealedWithin)
	defer cancel()
	var now *corev1.Pod
	state := "its status was never read"
	err = wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		seen, err := pods.Get(ctx, old.Name, metav1.GetOptions{})
		switch {
		case err != nil:
			if ctx.Err() == nil {
				state = err.Error()
			}
			return false, nil // the pod is briefly absent; retry until the deadline
		case seen.UID == old.UID:
			state = "it is still terminating"
			return false, nil
		case seen.Annotations[fault.HoldAnnotation] == "":
			state = "the hold could not be set on its replacement"
			return false, e.annotate(ctx, seen)
		case target.PodReady(seen):
			return false, errors.New("it was unsealed despite the hold, or before the hold was set")
		}
		now, state = seen, progress(seen)
		return allStarted(seen), nil
	})
	if err != nil {
		return nil, fmt.Errorf("restarting pod %s so that it stays sealed: %w; %s", old.Name, err, state)
	}
	return now, nil
}

// allStarted reports whether all containers are running. A Pending pod can be evicted regardless of the budget.
func allStarted(pod *corev1.Pod) bool {
	started := 0
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Running != nil {
			started++
		}
	}
	return pod.Status.Phase == corev1.PodRunning && started == len(pod.Spec.Containers)
}

// annotate sets the hold on the pod with this UID.
func (e evictor) annotate(ctx context.Context, pod *corev1.Pod) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid":         pod.UID,
		"annotations": map[string]any{fault.HoldAnnotation: target.ManagedByValue + " run " + e.run},
	}})
	if err != nil {
		return fmt.Errorf("encoding the hold of pod %s: %w", pod.Name, err)
	}
	_, err = e.client.CoreV1().Pods(e.namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		return fmt.Errorf("setting the hold on pod %s/%s: %w", e.namespace, pod.Name, err)
	}
	return nil
}

// awaitCounted waits until the budget's status accounts for the sealed pod. most is the number of disruptions that the
// budget allows when all pods are healthy.
func (e evictor) awaitCounted(ctx context.Context, budget string, most int) error {
	ctx, cancel := context.WithTimeout(ctx, budgetWithin)
	defer cancel()
	seen := "its status was never read"
	err := wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		b, err := e.client.PolicyV1().PodDisruptionBudgets(e.namespace).Get(ctx, budget, metav1.GetOptions{})
		if err != nil {
			if ctx.Err() == nil {
				seen = err.Error()
			}
			return false, nil // retry until the deadline
		}
		seen = fmt.Sprintf("its status reports %d of %d pods healthy and %d disruptions allowed", b.Status.CurrentHealthy, b.Status.ExpectedPods, b.Status.DisruptionsAllowed)
		return int(b.Status.DisruptionsAllowed) < most, nil
	})
	if err != nil {
		return fmt.Errorf("PodDisruptionBudget %s does not yet account for a pod that was sealed %s ago: %s", budget, budgetWithin, seen)
	}
	return nil
}

func (e evictor) stillSealed(ctx context.Context, pod *corev1.Pod) error {
	now, err := e.client.CoreV1().Pods(e.namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	switch {
	case err != nil:
		return fmt.Errorf("reading pod %s/%s: %w", e.namespace, pod.Name, err)
	case now.UID != pod.UID || target.PodReady(now):
		return fmt.Errorf("pod %s did not stay sealed while its eviction was tested", pod.Name)
	}
	return nil
}

// release removes the hold from a pod. It is idempotent.
func (e evictor) release(ctx context.Context, pod string) error {
	if err := fault.ReleaseHold(ctx, e.client, e.hold(pod)); err != nil {
		return err
	}
	return e.journal.Done(e.hold(pod))
}
