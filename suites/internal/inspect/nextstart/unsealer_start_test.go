package nextstart

import (
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestAnUnsealerThatIsLostWithItsNodeIsRecorded(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: "vault", Name: "unsealer"}
	owned := meta
	owned.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	scheduled := corev1.PodSpec{NodeName: "n1"}
	pinned := corev1.PodTemplateSpec{Spec: corev1.PodSpec{NodeSelector: map[string]string{corev1.LabelHostname: "n2"}}}
	withVault := corev1.PodTemplateSpec{Spec: corev1.PodSpec{NodeName: "vault-node"}}
	for name, c := range map[string]struct {
		kind   string
		object runtime.Object
		nodes  []string
	}{
		"a bare pod":            {"Pod", &corev1.Pod{ObjectMeta: meta, Spec: scheduled}, []string{"n1"}},
		"named without a kind":  {"", &corev1.Pod{ObjectMeta: meta, Spec: scheduled}, []string{"n1"}},
		"a controlled pod":      {"Pod", &corev1.Pod{ObjectMeta: owned, Spec: scheduled}, nil},
		"a Deployment":          {"Deployment", &appsv1.Deployment{ObjectMeta: meta}, nil},
		"a pinned Deployment":   {"", &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Template: pinned}}, []string{"n2"}},
		"pinned with Vault":     {"", &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Template: withVault}}, nil},
		"a Job":                 {"Job", &batchv1.Job{ObjectMeta: meta}, nil},
		"a Job without retries": {"Job", &batchv1.Job{ObjectMeta: meta, Spec: batchv1.JobSpec{BackoffLimit: new(int32(0))}}, []string{""}},
	} {
		t.Run(name, func(t *testing.T) {
			g, log := NewWithT(t), timeline.New(nil)
			vault := &target.Target{Client: fake.NewClientset(c.object)}
			u, err := readUnsealer(t.Context(), vault, target.WorkloadName{Kind: c.kind, Namespace: "vault", Name: "unsealer"}, 0)
			g.Expect(err).NotTo(HaveOccurred())
			start := &Start{}
			start.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "vault-node"}
			(&Unsealers{All: []*Unsealer{u}, start: start}).Record(log)
			var nodes []string
			for _, e := range log.Events() {
				nodes = append(nodes, e.Value)
			}
			g.Expect(nodes).To(Equal(c.nodes))
		})
	}
}
