package ops

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestOnlyTheStackOnKindNeedsNoBackup(t *testing.T) {
	for _, c := range []struct {
		overlay, provider, sidecar string
		want                       bool
	}{
		{"kind", "kind://docker/vaultproof/worker", "bootstrap", true},
		{"kind", "gce://project/zone/node", "bootstrap", false},
		{"kind", "kind://docker/vaultproof/worker", "", false},
		{"minimal", "kind://docker/vaultproof/worker", "bootstrap", false},
		{"gke", "kind://docker/vaultproof/worker", "bootstrap", false},
	} {
		var pod corev1.Pod
		for _, object := range deploytest.Render(t, deploy.FS, "vault/overlays/"+c.overlay) {
			if set, ok := object.Object.(*appsv1.StatefulSet); ok {
				pod.ObjectMeta = set.Spec.Template.ObjectMeta
			}
		}
		vault := &target.Target{SidecarContainer: c.sidecar, Client: fake.NewClientset(&corev1.Node{Spec: corev1.NodeSpec{ProviderID: c.provider}})}
		if got, err := isStackOnKind(t.Context(), vault, pod); got != c.want || err != nil {
			t.Errorf("%+v: got %t (%v)", c, got, err)
		}
	}
}
