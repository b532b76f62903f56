package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// backoffResetPeriod is how long after a container's last restart the kubelet resets its back-off.
	backoffResetPeriod = 10 * time.Minute
	// negligibleBackoff is the longest back-off that is insignificant compared with Vault's startup time.
	negligibleBackoff = 2 * time.Second
)

// ResetBackoff replaces the pod that the last trial targeted if its container was restarted. The kubelet delays
// further restarts of such a container, doubling the back-off up to five minutes, and resets it only after
// ten minutes without a restart. The next trial on that pod would measure the back-off instead of Vault.
func ResetBackoff(ctx context.Context, r *conformance.Case, last Result) error {
	if last.Kind == (&fault.PowerOff{}).Kind() {
		return nil // the kubelet restarted too, which reset its in-memory back-off
	}
	pod, err := r.Target.Client.CoreV1().Pods(r.Target.Namespace).Get(ctx, last.Active, metav1.GetOptions{})
	if apierrors.IsNotFound(err) && r.Traits.Deployment {
		return nil // the replacement pod has a new name and no back-off
	}
	if err != nil {
		return fmt.Errorf("reading pod %s/%s between two trials: %w", r.Target.Namespace, last.Active, err)
	}
	_, err = replace(ctx, r, *pod)
	return err
}

// resetAllBackoffs applies ResetBackoff's pod replacement to all pods, one at a time.
func resetAllBackoffs(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if _, err := replace(ctx, r, p); err != nil {
			return err
		}
	}
	return nil
}

// replace deletes a pod whose next container restart the kubelet would delay, and waits until Vault is healthy.
func replace(ctx context.Context, r *conformance.Case, pod corev1.Pod) (replaced bool, err error) {
	if !inBackoff(pod, r.Target.Container, time.Now()) {
		return false, nil
	}
	deletion := &fault.PodDelete{Env: r.Faults, Pod: pod.Name}
	if err := checkDataSafety(ctx, r, deletion); errors.Is(err, fault.ErrUnavailable) {
		return false, nil // a slow start is better than data loss
	} else if err != nil {
		return false, err
	}
	if pause, err := kube.RestartPause(ctx, r.Target.Client, pod.Spec.NodeName); err == nil && pause <= negligibleBackoff {
		return false, nil
	}
	defer Disturb(r, "pod "+pod.Name+" is replaced between two trials")()
	if err := Apply(ctx, r, deletion); err != nil {
		return false, fmt.Errorf("replacing pod %s between two trials: %w", pod.Name, err)
	}
	if _, err := r.WaitHealthy(ctx, HealthyTimeout); err != nil {
		return true, fmt.Errorf("Vault is not healthy after pod %s was replaced between two trials: %w", pod.Name, err)
	}
	return true, nil
}

// inBackoff reports whether the container restarted so recently that the kubelet would delay its next restart.
func inBackoff(pod corev1.Pod, container string, now time.Time) bool {
	status, _ := kube.ContainerStatus(&pod, container)
	ended := status.LastTerminationState.Terminated
	return status.RestartCount > 0 && (ended == nil || now.Sub(ended.FinishedAt.Time) < backoffResetPeriod)
}
