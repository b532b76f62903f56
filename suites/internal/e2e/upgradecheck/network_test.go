//go:build e2e

package check

import (
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// A policy that allows all egress from the namespace has the same effect as a network that enforces no policies.
func TestUnisolatedTestPodIsReported(t *testing.T) {
	l := install(t)
	open := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "open"}, Spec: networkingv1.NetworkPolicySpec{
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: []networkingv1.NetworkPolicyEgressRule{{}},
	}}
	policies := l.Target.Client.NetworkingV1().NetworkPolicies(thirdparty.Namespace)
	if _, err := policies.Create(t.Context(), open, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	r, err := upgrade.Check(t.Context(), l.Target, upgrade.Options{To: images.PortableVault, Twin: true})
	harness.Must(t, err)
	if !strings.Contains(r.Twin.Reached, "NetworkPolicies") || r.Twin.Untried != "" || r.Twin.Version == "" {
		t.Errorf("want a report that the test pod is not isolated, got %+v", r.Twin)
	}
}
