package fault

import (
	"fmt"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

func TestOnlyAnOperatorsCordonBlocksADeletion(t *testing.T) {
	g := NewWithT(t)
	pod, set := ownedPod("vault-0", "StatefulSet"), &appsv1.StatefulSet{ObjectMeta: labelled("owner", nil)}
	pod.Spec.Containers = []corev1.Container{{Name: "vault", Image: "hashicorp/vault:2.0.1"}}
	pod.Labels, set.Status.UpdateRevision = map[string]string{appsv1.ControllerRevisionHashLabelKey: "a"}, "a"
	set.Spec.Template.Spec = pod.Spec
	client := evictingCluster(t, 0, nodeN(), pod, set)
	env := &Env{Client: client, Namespace: "vault", Container: "vault", RunID: "r1"}

	g.Expect(env.cordon(t.Context(), Ref{Kind: KindCordon, Name: "n"})).To(Succeed())
	g.Expect(env.CheckReplacement(t.Context(), *pod)).To(Succeed())

	for _, cordoned := range []bool{false, true} {
		patch := fmt.Appendf(nil, `{"spec":{"unschedulable":%t}}`, cordoned)
		_, err := client.CoreV1().Nodes().Patch(t.Context(), "n", types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "kubectl"})
		g.Expect(err).NotTo(HaveOccurred())
	}
	for _, upgrading := range []bool{false, true} {
		env.Upgrading = upgrading
		for _, f := range []Fault{&PodDelete{Env: env, Pod: pod.Name}, &AllPodsDelete{Env: env, Pods: []string{pod.Name}}} {
			_, err := f.Inject(t.Context())
			g.Expect(err).To(MatchError(ErrUnavailable))
			g.Expect(err).To(MatchError(podspec.ErrUnschedulable))
		}
	}
	g.Expect(client.CoreV1().Pods("vault").Get(t.Context(), pod.Name, metav1.GetOptions{})).NotTo(BeNil())
}
