package vaultcopy

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/isolation"
)

// A copy has all of Vault's secrets, so it must not move to the nodes for helper pods.
func TestOnlyHelpersGetTheHelpersPlacement(t *testing.T) {
	client := fake.NewClientset()
	p := &copyNamespace{t: &target.Target{Client: client}, name: NamePrefix + "a", scheduling: kube.Placement{
		NodeSelector: map[string]string{"pool": "tools"}, Tolerations: []corev1.Toleration{{Key: "tools"}},
	}}
	for role, want := range map[string]int{cleanupPod: 1, listener: 1, roleProxy: 1, roleCopy: 0} {
		must(t, p.run(t.Context(), role, role, 1, isolation.Small("vault:1", nil)))
		job, err := client.BatchV1().Jobs(p.name).Get(t.Context(), role, metav1.GetOptions{})
		must(t, err)
		if spec := job.Spec.Template.Spec; len(spec.Tolerations) != want || len(spec.NodeSelector) != want {
			t.Errorf("%s has the tolerations %v and the node selector %v, want %d of each", role, spec.Tolerations, spec.NodeSelector, want)
		}
	}
}
