package tls

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// The commands of the stack's containers can be parsed, and they verify Vault's certificate.
func TestTheStackPasses(t *testing.T) {
	for _, o := range deploytest.Render(t, deploy.FS, "vault/overlays/kind") {
		set, ok := o.Object.(*appsv1.StatefulSet)
		if !ok {
			continue
		}
		spec := set.Spec.Template.Spec
		environments := fromSpec(spec.Containers...)
		if caveats, err := skipsNoVerification(spec, environments); err != nil || len(caveats) > 0 {
			t.Errorf("%v, doubts %q", err, caveats)
		}
		for _, c := range spec.Containers {
			for _, where := range podspec.Triggers {
				if readScript(where.Command(c), environments[c.Name]) == nil {
					t.Errorf("the %s of container %s is not understood", where, c.Name)
				}
			}
		}
		if own := readinessOf(spec, "vault", environments); own.command != "" || !othersProbed(spec, "vault") {
			t.Errorf("readiness is %+v, want the kubelet's probe, and one of the sidecar", own)
		}
		if names := localNames(spec, "vault"); !slices.Equal(names, []string{"127.0.0.1"}) {
			t.Errorf("the containers reach Vault by %q", names)
		}
		return
	}
	t.Error("the stack has no StatefulSet")
}
