//go:build e2e

package refusals

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// These scenarios make pods compete for a node by anti-affinity, which does not depend on the size of the node.

// waitingPod has a Pending pod that would get Vault's node first.
func (s *site) waitingPod(t *testing.T) {
	s.addNeighbor(t, func(spec *corev1.PodSpec, node string) {
		spec.NodeSelector = map[string]string{corev1.LabelHostname: node}
		spec.Affinity = awayFrom(appsv1.StatefulSetPodNameLabel, "vault-0")
	})
	s.requireRefusal(t, "RES-14", "Pending pods", s.Namespace()+"/shop", "PriorityClass")
}

// preemption has a pending change for which the scheduler would delete another pod.
func (s *site) preemption(t *testing.T) {
	classes := s.client.SchedulingV1().PriorityClasses()
	class := &schedulingv1.PriorityClass{Name: s.Namespace(), Value: 1000}
	_, err := classes.Create(t.Context(), class, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return classes.Delete(ctx, class.Name, metav1.DeleteOptions{}) })
	s.addNeighbor(t, func(spec *corev1.PodSpec, node string) { spec.NodeName = node })
	s.editTemplate(t, func(template *corev1.PodTemplateSpec) {
		template.Spec.PriorityClassName, template.Spec.Affinity = class.Name, awayFrom("app", "shop")
	})
	s.requireRefusal(t, "RES-14", "would preempt", s.Namespace()+"/shop")
}

// addNeighbor creates the pod shop until the end of the scenario. place gets the node of Vault's pod.
func (s *site) addNeighbor(t *testing.T, place func(spec *corev1.PodSpec, node string)) {
	pods := s.client.CoreV1().Pods(s.Namespace())
	vault, err := pods.Get(t.Context(), "vault-0", metav1.GetOptions{})
	harness.Must(t, err)
	server := vault.Spec.Containers[0]
	pod := &corev1.Pod{
		Name: "shop", Labels: map[string]string{"app": "shop"},
		Spec: corev1.PodSpec{
			Tolerations: vault.Spec.Tolerations, SecurityContext: vault.Spec.SecurityContext,
			TerminationGracePeriodSeconds: new(int64(0)),
			Containers: []corev1.Container{{
				Name: "shop", Image: server.Image, Command: []string{"sleep", "3600"}, SecurityContext: server.SecurityContext,
			}},
		},
	}
	place(&pod.Spec, vault.Spec.NodeName)
	_, err = pods.Create(t.Context(), pod, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}) })
}

// awayFrom keeps a pod from the nodes of the pods with a label.
func awayFrom(label, value string) *corev1.Affinity {
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{label: value}}
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: corev1.LabelHostname, LabelSelector: selector}},
	}}
}
