package fault

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestTheOnlyPodRequiresConsent(t *testing.T) {
	pods := []corev1.Pod{healthySituation().pod}
	probed, crashed := pods[0].DeepCopy(), pods[0].DeepCopy()
	probed.Spec.Containers[0].LivenessProbe = &corev1.Probe{}
	crashed.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "vault"}}
	for name, c := range map[string]struct {
		disruption         Disruption
		consent, upgrading bool
		refused            bool
	}{
		"a deletion":                     {disruption: Disruption{Pods: pods}, refused: true},
		"a kill":                         {disruption: Disruption{Pods: pods, KeepsPods: true}, refused: true},
		"a pod that is down":             {disruption: Disruption{Pods: []corev1.Pod{*crashed}}, refused: true},
		"a freeze with a liveness probe": {disruption: Disruption{Impaired: []corev1.Pod{*probed}}, refused: true},
		"a freeze without one":           {disruption: Disruption{Impaired: pods}},
		"a fault that stops nothing":     {disruption: Disruption{Others: pods}},
		"a repair":                       {disruption: Disruption{Pods: pods, Repair: true}},
		"with consent":                   {disruption: Disruption{Pods: pods}, consent: true},
		"an upgrade":                     {disruption: Disruption{Pods: pods}, upgrading: true},
	} {
		t.Run(name, func(t *testing.T) {
			env := healthySituation().env()
			env.Target, env.RestartOnlyPod, env.Upgrading = &target.Target{Replicas: 1}, c.consent, c.upgrading
			_, err := env.Decide(t.Context(), c.disruption)
			if c.refused {
				NewWithT(t).Expect(err).To(MatchError(ContainSubstring("--restart-only-pod")))
			} else {
				NewWithT(t).Expect(err).NotTo(HaveOccurred())
			}
		})
	}
}

// The Env of NewEnv has no target, and a target does not notice that its workload was scaled down.
func TestTheWorkloadShowsTheOnlyPod(t *testing.T) {
	for _, vault := range []*target.Target{nil, {Replicas: 3}} {
		g, s := NewWithT(t), healthySituation()
		s.pod.OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Name: "vault", Controller: new(true)}}
		env := s.env()
		env.Target = vault
		set := &appsv1.StatefulSet{Name: "vault", Spec: appsv1.StatefulSetSpec{Replicas: new(int32(1))}}
		_, err := env.Client.AppsV1().StatefulSets("vault").Create(t.Context(), set, metav1.CreateOptions{})
		g.Expect(err).NotTo(HaveOccurred())

		_, err = (&PodDelete{Env: env, Pod: "vault-0"}).Inject(t.Context())
		g.Expect(errors.Is(err, errOnlyPod)).To(BeTrue(), "got %v", err)
		_, err = env.Client.CoreV1().Pods("vault").Get(t.Context(), "vault-0", metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
	}
}
