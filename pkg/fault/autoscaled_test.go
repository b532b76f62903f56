package fault

import (
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

func TestAnAutoscalerExcusesAMissingNodeButNoSchedulingGate(t *testing.T) {
	check := func(change func(*corev1.PodSpec)) error {
		pod, set := ownedPod("vault-0", "StatefulSet"), &appsv1.StatefulSet{ObjectMeta: labelled("owner", nil)}
		pod.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.1"}}
		pod.Labels, set.Status.UpdateRevision = map[string]string{appsv1.ControllerRevisionHashLabelKey: "a"}, "b"
		set.Spec.Template.Spec = pod.Spec
		change(&set.Spec.Template.Spec)
		client := evictingCluster(t, 0, nodeN(), pod, set)
		env := &Env{Client: client, Namespace: "vault", Container: "vault", Upgrading: true, Autoscaled: true}
		return env.CheckReplacement(t.Context(), *pod)
	}
	g := NewWithT(t)
	g.Expect(check(func(spec *corev1.PodSpec) { spec.NodeSelector = map[string]string{"pool": "larger"} })).To(Succeed())
	g.Expect(check(func(spec *corev1.PodSpec) { spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "approval"}} })).
		To(MatchError(podspec.ErrGated))
}
