package run

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy"
)

func TestTheReportNamesTheVaultBuild(t *testing.T) {
	const conda = "conda-forge's build hfc2019e_0"
	kind := []corev1.Node{{}, {Annotations: map[string]string{deploy.VaultBuildAnnotation + "1.21.4": conda}}}
	for _, c := range []struct {
		images string
		nodes  []corev1.Node
		want   string
	}{
		{"hashicorp/vault:1.21.4 docker.io/hashicorp/vault:1.21.4", kind, conda},
		{"hashicorp/vault:1.21.4 hashicorp/vault:2.0.4", kind, conda + " and image hashicorp/vault:2.0.4"},
		{"r.example/hashicorp/vault:1.21.4", kind, "image r.example/hashicorp/vault:1.21.4"},
		{"hashicorp/vault:1.21.4", nil, "image hashicorp/vault:1.21.4"},
	} {
		var pods []corev1.Pod
		for image := range strings.FieldsSeq(c.images) {
			pods = append(pods, corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "proxy", Image: "proxy"}, {Name: "vault", Image: image}}}})
		}
		if got := vaultBuild(pods, "vault", c.nodes); got != c.want {
			t.Errorf("%s: got %q, want %q", c.images, got, c.want)
		}
	}
}
