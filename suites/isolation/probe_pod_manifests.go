package isolation

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Service meshes inject a proxy that accepts every outbound connection. These labels and annotations opt a probe pod
// out of injection by Istio, Linkerd, Kuma and Consul.
var (
	meshLabels = map[string]string{
		"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none", "kuma.io/sidecar-injection": "disabled",
	}
	meshAnnotations = map[string]string{
		"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled", "kuma.io/sidecar-injection": "disabled",
		"consul.hashicorp.com/connect-inject": "false",
	}
)

// manifest builds a probe pod outside any service mesh.
func (p *probeSet) manifest(g probePod, args ...string) *corev1.Pod {
	marks := labels.Merge(labels.Merge(g.labels, meshLabels), p.marks(g.role))
	spec := unreadyPodSpec("prober", p.image, args...)
	spec.Containers[0].Resources = kube.SmallRequests()
	return &corev1.Pod{
		Namespace: g.namespace, Name: "vaultproof-" + p.check + "-" + g.role + "-" + p.run, Labels: marks, Annotations: maps.Clone(meshAnnotations),
		Spec: spec,
	}
}

// unreadyPodSpec returns an unprivileged pod that never becomes Ready. Its UID comes from the image, or from
// OpenShift's range for the namespace.
func unreadyPodSpec(container, image string, args ...string) corev1.PodSpec {
	return corev1.PodSpec{
		RestartPolicy:                corev1.RestartPolicyNever,
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64),
		SecurityContext: kube.RestrictedPod(nil),
		ReadinessGates:  []corev1.PodReadinessGate{{ConditionType: "vaultproof.dev/never"}},
		Containers: []corev1.Container{{
			Name: container, Image: image, ImagePullPolicy: corev1.PullIfNotPresent, Args: args,
			SecurityContext: kube.RestrictedContainer(),
		}},
	}
}

// marks returns labels that identify exactly one probe pod of this run.
func (p *probeSet) marks(role string) map[string]string {
	return map[string]string{target.ManagedBy: target.ManagedByValue, target.RunLabel: p.run, probePodLabel: p.check + "-" + role}
}

// allowEgress allows all egress from a probe pod. The policy selects only this pod and is garbage collected with it.
func (p *probeSet) allowEgress(ctx context.Context, role string, pod *corev1.Pod) error {
	policy := &networkingv1.NetworkPolicy{
		Namespace: pod.Namespace, Name: pod.Name, Labels: p.marks(role),
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}},
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: p.marks(role)},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
			Egress:      []networkingv1.NetworkPolicyEgressRule{{}},
		},
	}
	if _, err := p.client.NetworkingV1().NetworkPolicies(pod.Namespace).Create(ctx, policy, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating NetworkPolicy %s/%s for a test pod: %w", policy.Namespace, policy.Name, err)
	}
	return nil
}
