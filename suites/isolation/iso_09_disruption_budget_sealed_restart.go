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

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

// sealedRestart is a fault that replaces a pod with one that stays sealed.
type sealedRestart struct {
	evictor
	pod, replacement *corev1.Pod
	stopRenewing     func()
}

func (*sealedRestart) Kind() string                   { return "sealed-restart" }
func (s *sealedRestart) Target() string               { return s.pod.Name }
func (*sealedRestart) Patience() time.Duration        { return sealedWithin }
func (s *sealedRestart) Terminates(p corev1.Pod) bool { return p.Name == s.pod.Name }

func (*sealedRestart) Obstacles() fault.Obstacle { return fault.NoUnseal }

// Inject leaves no hold if it fails.
func (s *sealedRestart) Inject(ctx context.Context) (_ fault.Injected, err error) {
	permit, err := s.r.Faults.Decide(ctx, fault.Disruption{Pods: []corev1.Pod{*s.pod}})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fault.ErrUnavailable, err)
	}
	s.stopRenewing = fault.RenewHold(ctx, s.client, s.hold(s.pod.Name), s.run)
	s.replacement, err = s.restartSealed(ctx, permit, s.pod)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		return nil, errors.Join(err, s.Recover(ctx))
	}
	return s, nil
}

// Witness waits until Vault in the replacement reports that it is sealed.
func (s *sealedRestart) Witness(ctx context.Context) (fault.Witness, error) {
	seal := sidecar.SealOf(s.r.Target, s.r.Traits)
	if _, err := seal.Watch(ctx, s.pod.Name, 500*time.Millisecond, target.SealObservation.Sealed); err != nil {
		return fault.Witness{}, s.r.Inconclusive("Vault in the held pod %s did not report that it is sealed: %w", s.pod.Name, err)
	}
	return fault.Witness{Evidence: "Vault in pod " + s.pod.Name + " reports that it is sealed", At: time.Now()}, nil
}

func (s *sealedRestart) Recover(ctx context.Context) error {
	s.stopRenewing()
	return s.release(ctx, s.pod.Name)
}

// restartSealed deletes a pod and sets a hold on its replacement so that it stays sealed. It returns the replacement
// once its containers are running.
func (e evictor) restartSealed(ctx context.Context, permit fault.Permit, old *corev1.Pod) (*corev1.Pod, error) {
	if err := e.journal.Begin(e.hold(old.Name)); err != nil {
		return nil, err
	}
	pods := e.client.CoreV1().Pods(e.namespace)
	err := permit.Delete(ctx, old)
	if err != nil {
		return nil, fmt.Errorf("deleting pod %s/%s: %w", e.namespace, old.Name, err)
	}
	var now *corev1.Pod
	state := "its status was never read"
	err = e.eventually(ctx, sealedWithin, pollInterval, func(ctx context.Context) (bool, error) {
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
		now, state = seen, kube.DescribePod(seen)
		return allStarted(seen), nil
	})
	if err != nil {
		return nil, fmt.Errorf("restarting pod %s so that it stays sealed: %w; %s", old.Name, err, state)
	}
	return now, nil
}

// allStarted reports whether all containers are running. A Pending pod can be evicted regardless of the budget.
func allStarted(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodRunning && kube.ContainersRunning(pod)
}

// annotate sets the hold on the pod with this UID.
func (e evictor) annotate(ctx context.Context, pod *corev1.Pod) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid":         pod.UID,
		"annotations": fault.HoldAnnotations(e.run),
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
	seen := "its status was never read"
	err := e.eventually(ctx, budgetWithin, 250*time.Millisecond, func(ctx context.Context) (bool, error) {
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
