// Package testpod builds disposable pods from Vault's pod template.
package testpod

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// InstanceLabel is removed from a test pod so that, with the common charts, Services, the PodDisruptionBudget and the
// StatefulSet do not select it. The stack's network policies do not use this label, so they still apply.
const InstanceLabel = "app.kubernetes.io/instance"

// New returns a pod of a run with empty storage, after it has applied adapt to each container. Its name ends in ordinal
// 0, because only that ordinal initializes Vault. It still has all labels of the template: see [Unselected].
func New(t *target.Target, template corev1.PodTemplateSpec, name, run string, adapt func(*corev1.Container)) *corev1.Pod {
	spec := template.Spec.DeepCopy()
	// The pod may share a node with a Vault pod, and must not preempt other pods.
	spec.Affinity, spec.TopologySpreadConstraints, spec.PriorityClassName = nil, nil, ""
	spec.TerminationGracePeriodSeconds = new(int64(1))
	for _, c := range podspec.Containers(spec) { // includes native sidecars
		adapt(c)
	}
	AddEmptyStorage(spec)
	return &corev1.Pod{Spec: *spec,
		Name:        name + "-0",
		Namespace:   t.Namespace,
		Labels:      labels.Merge(template.Labels, labels.Set{kube.ManagedByLabel: kube.ManagedBy, target.RunLabel: run}),
		Annotations: maps.Clone(template.Annotations)}
}

// Job returns a Job whose pods have its labels, are not restarted, and stop at the deadline even if vaultproof is killed.
func Job(meta metav1.ObjectMeta, pods int32, deadline time.Duration, spec corev1.PodSpec) *batchv1.Job {
	spec.RestartPolicy = corev1.RestartPolicyNever
	return &batchv1.Job{ObjectMeta: meta, Spec: batchv1.JobSpec{
		Parallelism:           &pods,
		Completions:           &pods,
		BackoffLimit:          new(int32(0)),
		ActiveDeadlineSeconds: new(int64(deadline.Seconds())),
		Template:              corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: meta.Labels}, Spec: spec},
	}}
}

// Unselected verifies that neither the StatefulSet's selector nor a Service's matches the labels of a test pod.
func Unselected(t *target.Target, pod labels.Set, services []corev1.Service) error {
	if t.Selector.Matches(pod) {
		return fmt.Errorf("the test pod would match the StatefulSet's selector %s", t.Selector)
	}
	for _, s := range services {
		// Vault could set the active label later.
		selector := labels.Set(maps.Clone(s.Spec.Selector))
		delete(selector, cmp.Or(t.ActiveLabel, target.ActiveLabel))
		if len(selector) > 0 && labels.SelectorFromSet(selector).Matches(pod) {
			return fmt.Errorf("the test pod would become an endpoint of Service %s, which selects %s", s.Name, selector)
		}
	}
	return nil
}

// AddEmptyStorage adds an empty directory for each volume that the StatefulSet would add as a PVC.
func AddEmptyStorage(spec *corev1.PodSpec) {
	for _, name := range target.Unclaimed(*spec) {
		spec.Volumes = append(spec.Volumes, EmptyDir(name))
	}
}

// EmptyDir returns a volume that is an empty directory.
func EmptyDir(name string) corev1.Volume {
	return corev1.Volume{Name: name, EmptyDir: &corev1.EmptyDirVolumeSource{}}
}

// SetEnv appends variables, and removes earlier ones with the same names.
func SetEnv(c *corev1.Container, variables ...corev1.EnvVar) {
	for _, v := range variables {
		c.Env = append(slices.DeleteFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == v.Name }), v)
	}
}

// CapRequests lowers the resource requests of a container that exceed a maximum.
func CapRequests(c *corev1.Container, maximums corev1.ResourceList) {
	for name, maximum := range maximums {
		if maximum.Cmp(c.Resources.Requests[name]) < 0 {
			c.Resources.Requests[name] = maximum
		}
	}
}
