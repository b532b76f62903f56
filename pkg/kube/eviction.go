package kube

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// TryEviction performs a dry-run eviction of the pod, matched by UID. refusal is the API server's message if a
// PodDisruptionBudget blocks the eviction, and empty otherwise.
func TryEviction(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) (refusal string, err error) {
	return evict(ctx, client, pod, []string{metav1.DryRunAll})
}

// Evict is like [TryEviction], but evicts the pod. The conditions of [RestartPod] apply.
func Evict(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) (refusal string, err error) {
	return evict(ctx, client, pod, nil)
}

func evict(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod, dryRun []string) (refusal string, err error) {
	//lint:ignore ownership the user agreed to the restart, and the UID protects the pod's replacement
	err = client.PolicyV1().Evictions(pod.Namespace).Evict(ctx, &policyv1.Eviction{
		Namespace: pod.Namespace, Name: pod.Name,
		DeleteOptions: &metav1.DeleteOptions{
			DryRun: dryRun, Preconditions: &metav1.Preconditions{UID: &pod.UID},
		},
	})
	switch {
	case err == nil:
		return "", nil
	case apierrors.IsTooManyRequests(err):
		return err.Error(), nil
	default:
		return "", fmt.Errorf("evicting pod %s: %w", pod.Name, err)
	}
}
