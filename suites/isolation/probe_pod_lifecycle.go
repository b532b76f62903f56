package isolation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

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

// manifest builds a probe pod, which is unprivileged and never becomes Ready. Its UID comes from the image, or from
// OpenShift's range for the namespace.
func (p *probeSet) manifest(g probePod, args ...string) *corev1.Pod {
	yes, no := true, false
	marks := map[string]string{}
	for _, labels := range []map[string]string{g.labels, meshLabels, p.marks(g.role)} {
		maps.Copy(marks, labels)
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: g.namespace, Name: "vaultproof-" + p.check + "-" + g.role + "-" + p.run, Labels: marks, Annotations: maps.Clone(meshAnnotations),
		},
		Spec: corev1.PodSpec{
			RestartPolicy:                corev1.RestartPolicyNever,
			AutomountServiceAccountToken: &no, EnableServiceLinks: &no, TerminationGracePeriodSeconds: new(int64),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: &yes, SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			// This gate keeps the pod unready.
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: "vaultproof.dev/never"}},
			Containers: []corev1.Container{{
				Name: "prober", Image: p.image, ImagePullPolicy: corev1.PullIfNotPresent, Args: args,
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes,
					Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

// marks returns labels that identify exactly one probe pod of this run.
func (p *probeSet) marks(role string) map[string]string {
	return map[string]string{target.ManagedBy: target.ManagedByValue, target.RunLabel: p.run, probePodLabel: p.check + "-" + role}
}

// deleteAfterCheck schedules the deletion of a probe pod for the end of the check.
func (p *probeSet) deleteAfterCheck(pod *corev1.Pod) {
	p.cleanup(func(ctx context.Context) error {
		err := p.client.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting the test pod %s/%s: %w", pod.Namespace, pod.Name, err)
		}
		return nil
	})
}

func (p *probeSet) create(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	made, err := kube.CreatePod(ctx, p.client.CoreV1().Pods(pod.Namespace), pod, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("creating the test pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return made, nil
}

// release allows all egress from a probe pod. The policy selects only this pod and is garbage collected with it.
func (p *probeSet) release(ctx context.Context, role string, pod *corev1.Pod) error {
	policy := &networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: pod.Namespace, Name: pod.Name, Labels: p.marks(role),
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}},
		},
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

// await waits until done is true for a probe pod. It fails early if the pod terminates or its image cannot be pulled.
func (p *probeSet) await(ctx context.Context, pod *corev1.Pod, done func(*corev1.Pod) bool) (*corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, probePodTimeout)
	defer cancel()
	var now *corev1.Pod
	state := "its status was never read"
	var unpullable error
	err := wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		seen, err := p.client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			if ctx.Err() == nil {
				state = err.Error()
			}
			return false, nil // retry until the deadline
		}
		if now, state = seen, progress(seen); withoutImage(seen) {
			return false, fmt.Errorf("its image %s cannot be pulled: load it into the cluster, or specify another image with --prober-image", p.image)
		}
		if !done(seen) && ended(seen) {
			return false, fmt.Errorf("it terminated: %s", state)
		}
		if unpullable = target.Unpullable(seen); unpullable != nil {
			return false, unpullable
		}
		return done(seen), nil
	})
	if unpullable != nil {
		return nil, fmt.Errorf("the test pod %s/%s cannot start: %w", pod.Namespace, pod.Name, unpullable)
	}
	if err != nil {
		return nil, fmt.Errorf("waiting up to %s for the test pod %s/%s: %w; %s", probePodTimeout, pod.Namespace, pod.Name, err, state)
	}
	return now, nil
}

// withoutImage reports whether the kubelet has given up on a probe pod's image, or is backing off from pulling it.
func withoutImage(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Waiting != nil && slices.Contains([]string{"ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}, c.State.Waiting.Reason)
	})
}

// progress describes a probe pod's state.
func progress(pod *corev1.Pod) string {
	for _, c := range pod.Status.ContainerStatuses {
		switch {
		case c.State.Waiting != nil && c.State.Waiting.Message != "":
			return fmt.Sprintf("its container is waiting: %s %s", c.State.Waiting.Reason, c.State.Waiting.Message)
		case c.State.Terminated != nil:
			return fmt.Sprintf("its container exited with code %d", c.State.Terminated.ExitCode)
		}
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "it cannot be scheduled: " + c.Message
		}
	}
	return "it is " + string(pod.Status.Phase)
}
