package kube

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// CreatePod creates a small pod. A ResourceQuota rejects containers without resource settings, and a LimitRange may
// reject our defaults. CreatePod therefore adds default resources only if the pod is rejected without them.
func CreatePod(ctx context.Context, pods typedcorev1.PodInterface, pod *corev1.Pod, options metav1.CreateOptions) (*corev1.Pod, error) {
	made, err := pods.Create(ctx, pod, options)
	if !apierrors.IsForbidden(err) && !apierrors.IsBadRequest(err) { // some admission policies return BadRequest
		return made, err
	}
	pod = pod.DeepCopy()
	for i := range pod.Spec.Containers {
		if needs := &pod.Spec.Containers[i].Resources; len(needs.Requests) == 0 && len(needs.Limits) == 0 {
			needs.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("50m"), corev1.ResourceMemory: resource.MustParse("64Mi")}
			needs.Limits = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("500m"), corev1.ResourceMemory: resource.MustParse("128Mi")}
		}
	}
	return pods.Create(ctx, pod, options)
}
