package installer

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
)

func TestRequireRegistry(t *testing.T) {
	for name, c := range map[string]struct {
		registry, provider, image string
		refused                   bool
	}{
		"a registry":              {registry: "registry.test", provider: "gce://n"},
		"no registry":             {provider: "gce://n", refused: true},
		"pulled from Docker Hub":  {provider: "gce://n", image: images.BootstrapRef, refused: true},
		"preloaded on kind":       {provider: "kind://n", image: images.BootstrapRef},
		"kind without the images": {provider: "kind://n", image: images.ProberRef, refused: true},
	} {
		client := fake.NewClientset(&corev1.Node{
			Spec: corev1.NodeSpec{ProviderID: c.provider}, Status: corev1.NodeStatus{Images: []corev1.ContainerImage{{Names: []string{c.image}}}},
		})
		err := Deployment{Stack: stack.Options{Registry: c.registry}}.RequireRegistry(t.Context(), client)
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "vaultproof images push") {
			t.Errorf("%s: got error %v, want a refusal: %t", name, err, c.refused)
		}
	}
}
