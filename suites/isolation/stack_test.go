package isolation

import (
	"net/netip"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/deploy/deploytest"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// The checks that apply to third-party Vaults must pass on the stack's own manifests.
func TestTheStackPasses(t *testing.T) {
	s := podSelectors{active: target.ActiveLabel}
	var template corev1.PodTemplateSpec
	for _, o := range deploytest.Render(t, deploy.FS, "vault/overlays/kind") {
		switch object := o.Object.(type) {
		case *appsv1.StatefulSet:
			template = object.Spec.Template
			s.own = labels.SelectorFromSet(object.Spec.Selector.MatchLabels)
		case *corev1.Namespace:
			s.namespace = object.Labels
			expectError(t, "Pod Security", enforces(*object))
		case *corev1.Service:
			s.services = append(s.services, *object)
		case *networkingv1.NetworkPolicy:
			s.policies = append(s.policies, *object)
		case *policyv1.PodDisruptionBudget:
			s.budgets = append(s.budgets, *object)
		}
	}
	if len(s.budgets) != 1 || len(s.policies) == 0 || len(template.Spec.Containers) == 0 {
		t.Fatalf("the stack has %d budgets and %d policies", len(s.budgets), len(s.policies))
	}
	vault := &target.Target{Container: "vault", SidecarContainer: "bootstrap"}
	expectError(t, "how many pods may go", resultOf(s.budgets[0], limitDisruptions(3, spare(target.Traits{}, 3))))
	expectError(t, "which pods may go", resultOf(s.budgets[0], allowUnhealthyEvictions()))
	expectError(t, "sealed pods", countsSealed(template.Spec, vault))
	if testPod := extraReplica(template, []corev1.Pod{pod("vault", "vault-0", "a", "")}, "r1", "prober"); !keepsApart(testPod) {
		t.Error("the test pod may share a node with a Vault pod")
	}
	for _, port := range []int32{8200, 8201} {
		if meet, err := s.canConnect(template.Labels, template.Labels, netip.MustParseAddr("10.244.1.3"), port, declared(template.Spec)); err != nil || !meet {
			t.Errorf("the policies keep peers from port %d (%v)", port, err)
		}
	}
	written, err := s.egressOf(template.Labels)
	if way := written.toInternet(); err != nil || way != "" {
		t.Errorf("%s (%v)", way, err)
	}
	expectError(t, "the port for peers", s.onlyPeersAllowed(template.Labels, 8201, declared(template.Spec)))
	if _, err := s.standIn(template.Labels); err != nil {
		t.Error(err)
	}
}
