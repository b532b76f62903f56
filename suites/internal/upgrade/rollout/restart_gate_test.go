package rollout

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// An operator cordons the node of one pod while the upgrade replaces vault-2.
func TestCordonStopsAnUpgradeBetweenPods(t *testing.T) {
	for name, want := range map[string]struct {
		replaced []string
		err      error
	}{
		"vault-0": {[]string{"vault-2"}, errMayNotReturn},
		"vault-2": {[]string{"vault-2", "vault-1", "vault-0"}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &corev1.Node{Name: "n"}
			set := &appsv1.StatefulSet{Namespace: "vault", Name: "vault"}
			owner := []metav1.OwnerReference{{Kind: "StatefulSet", Name: "vault", Controller: new(true)}}
			client := fake.NewClientset(node, set, &corev1.Pod{
				Namespace: "vault", Name: name, OwnerReferences: owner,
				Spec: corev1.PodSpec{NodeName: "n", Containers: []corev1.Container{{Name: "vault"}}},
			})
			s, r, _ := three(0)
			vault := &target.Target{Client: client, Namespace: "vault", Container: "vault", Selector: labels.Everything()}
			r.gate = &restartGate{faults: &fault.Env{Client: client, Container: "vault", Upgrading: true}, pods: vault.Pods, image: r.image}
			r.step = func(Step) {
				node.Spec.Unschedulable = true
				if _, err := client.CoreV1().Nodes().Update(t.Context(), node, metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			err := r.roll(t.Context())
			if !errors.Is(err, want.err) {
				t.Errorf("node of %s: got %v, want %v", name, err, want.err)
			}
			if !slices.Equal(s.did, want.replaced) {
				t.Errorf("node of %s: replaced %v, want %v", name, s.did, want.replaced)
			}
		})
	}
}
