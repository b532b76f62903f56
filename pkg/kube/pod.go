package kube

import (
	"context"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// limitRangeRefusal matches the messages of the LimitRanger admission plugin.
var limitRangeRefusal = regexp.MustCompile(`(usage|limit to request ratio) per (Container|Pod)`)

// CreatePod creates a small pod. A ResourceQuota rejects containers that lack a request or a limit, and a LimitRange
// may reject our values. If the pod is rejected, CreatePod therefore adds the missing values, and after that falls back
// to the defaults of the LimitRange.
func CreatePod(ctx context.Context, pods typedcorev1.PodInterface, pod *corev1.Pod, options metav1.CreateOptions) (*corev1.Pod, error) {
	made, err := pods.Create(ctx, pod, options)
	if !Refused(err) {
		return made, err
	}
	if !limitRangeRefusal.MatchString(err.Error()) {
		made, err = pods.Create(ctx, withResources(pod, completeResources), options)
	}
	if err != nil && limitRangeRefusal.MatchString(err.Error()) {
		if made, err := pods.Create(ctx, withResources(pod, func(r *corev1.ResourceRequirements) { *r = corev1.ResourceRequirements{} }), options); err == nil {
			return made, nil
		}
	}
	return made, err
}

// Refused reports whether the API server's authorization, admission or validation rejected a request. Webhooks
// typically return BadRequest, and a ValidatingAdmissionPolicy returns Invalid.
func Refused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsBadRequest(err) || apierrors.IsInvalid(err)
}

// SmallRequests returns the resources of a container that is idle most of the time.
func SmallRequests() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("32Mi")},
	}
}

// withResources returns a copy of a pod in which edit has changed the resources of each container.
func withResources(pod *corev1.Pod, edit func(*corev1.ResourceRequirements)) *corev1.Pod {
	pod = pod.DeepCopy()
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			edit(&containers[i].Resources)
		}
	}
	return pod
}

// completeResources adds the missing limits for CPU and memory, and the requests that have no limit to default to.
func completeResources(r *corev1.ResourceRequirements) {
	if r.Requests == nil {
		r.Requests = corev1.ResourceList{}
	}
	if r.Limits == nil {
		r.Limits = corev1.ResourceList{}
	}
	for name, defaults := range map[corev1.ResourceName]struct{ request, limit string }{
		corev1.ResourceCPU: {"50m", "500m"}, corev1.ResourceMemory: {"64Mi", "128Mi"},
	} {
		if _, limited := r.Limits[name]; limited {
			continue
		}
		if _, requested := r.Requests[name]; !requested {
			r.Requests[name] = resource.MustParse(defaults.request)
		}
		r.Limits[name] = resource.MustParse(defaults.limit)
		if request := r.Requests[name]; request.Cmp(r.Limits[name]) > 0 {
			r.Limits[name] = request
		}
	}
}

// RestrictedPod returns a security context for the Pod Security level "restricted". A nil user keeps the image's.
func RestrictedPod(user *int64) *corev1.PodSecurityContext {
	seccomp := &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	return &corev1.PodSecurityContext{RunAsNonRoot: new(true), RunAsUser: user, RunAsGroup: user, SeccompProfile: seccomp}
}

// RestrictedContainer returns a security context for that level, with a read-only root file system.
func RestrictedContainer() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}
