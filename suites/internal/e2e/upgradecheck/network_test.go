//go:build e2e

package check

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// A policy that allows all egress from the namespace has the same effect as a network that enforces no policies.
func (l *lab) reportsOpenNetwork(t *testing.T) {
	open := &networkingv1.NetworkPolicy{Name: "open", Spec: networkingv1.NetworkPolicySpec{
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: []networkingv1.NetworkPolicyEgressRule{{}},
	}}
	policies := l.Target.Client.NetworkingV1().NetworkPolicies(thirdparty.Namespace)
	_, err := policies.Create(t.Context(), open, metav1.CreateOptions{})
	harness.Must(t, err)
	r, err := upgrade.Check(t.Context(), l.Target, upgrade.Options{To: images.PortableVault, TestPod: true})
	harness.Must(t, err)
	if r.TestPod.Reached == "" || r.TestPod.Untried != "" || r.TestPod.Version == "" {
		t.Errorf("want a report that the test pod is not isolated, got %+v", r.TestPod)
	}
}
