package fault

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// stoppedFirst is appended to the witness of a pod that stopThenDelete removed.
const stoppedFirst = "; the storage has no lock, so Vault's pod was stopped through activeDeadlineSeconds and then deleted"

// kubeletCleanup is how long the kubelet may take after a pod's grace period to report that the pod has stopped.
const kubeletCleanup = 30 * time.Second

func gracePeriod(pod *corev1.Pod) time.Duration {
	seconds := cmp.Or(pod.Spec.TerminationGracePeriodSeconds, new(int64(corev1.DefaultTerminationGracePeriodSeconds)))
	return time.Duration(*seconds) * time.Second
}

// wouldShareStorage reports whether deleting or evicting a pod with this grace period could start a second Vault on
// storage that has no lock. Only a StatefulSet waits until the old pod is gone, and without a grace period the pod is
// gone before its processes are.
func (e *Env) wouldShareStorage(pod *corev1.Pod, grace time.Duration) bool {
	owner := metav1.GetControllerOf(pod)
	return e.NoStorageLock && owner != nil && (owner.Kind != "StatefulSet" || grace == 0)
}

// stopThenDelete stops a pod gracefully, and deletes it once its containers have exited. The kubelet stops a pod whose
// deadline has passed as it does a deleted one, but controllers replace that pod only when it has stopped.
func (p Permit) stopThenDelete(ctx context.Context, pod *corev1.Pod) error {
	if err := p.covers(pod); err != nil {
		return err
	}
	if err := p.env.expireDeadline(ctx, pod, metav1.PatchOptions{}); err != nil {
		return err
	}
	pods := p.env.Client.CoreV1().Pods(pod.Namespace)
	err := wait.PollUntilContextTimeout(ctx, pollEvery, gracePeriod(pod)+kubeletCleanup, true, func(ctx context.Context) (bool, error) {
		now, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			return apierrors.IsNotFound(err), nil // retry other errors until the deadline
		}
		return now.UID != pod.UID || kube.PodEnded(now), nil
	})
	if err != nil {
		return fmt.Errorf("waiting for pod %s/%s to stop: %w", pod.Namespace, pod.Name, err)
	}
	return p.deletePod(ctx, pod, 0)
}

// expireDeadline moves a pod's deadline into the past. The UID in the patch protects a replacement with the same name.
func (e *Env) expireDeadline(ctx context.Context, pod *corev1.Pod, options metav1.PatchOptions) error {
	patch := fmt.Appendf(nil, `{"metadata":{"uid":%q},"spec":{"activeDeadlineSeconds":1}}`, pod.UID)
	_, err := e.Client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, options)
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w: Vault's storage has no lock, so pod %s/%s must stop before it is deleted: "+
			"allow the kubeconfig user to patch it: %w", ErrUnavailable, pod.Namespace, pod.Name, err)
	} else if err != nil {
		return fmt.Errorf("setting activeDeadlineSeconds of pod %s/%s to stop it: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}

// deletePod deletes a pod, unless it is already gone or replaced.
func (p Permit) deletePod(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	err := p.Delete(ctx, pod, kube.GracePeriod(int64(grace.Seconds())))
	if kube.IgnoreReplaced(err) != nil {
		return fmt.Errorf("deleting pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}
