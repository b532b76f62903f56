package isolation

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

var vaultLabels = labels.Set{"app.kubernetes.io/name": "vault", testpod.InstanceLabel: "vault", "component": "server"}

func guards(name string, selector labels.Set) networkingv1.NetworkPolicy {
	return networkingv1.NetworkPolicy{
		Name: name, CreationTimestamp: metav1.NewTime(time.Date(2026, 3, 1, 2, 3, 4, 0, time.UTC)),
		Spec: networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: selector}},
	}
}

func hardened() podSelectors {
	return podSelectors{
		own: labels.SelectorFromSet(vaultLabels), active: target.ActiveLabel,
		policies: []networkingv1.NetworkPolicy{
			guards("default-deny", nil),
			guards("vault-peers", labels.Set{"app.kubernetes.io/name": "vault", "component": "server"}),
			guards("others", labels.Set{"app": "web"}),
		},
		services: []corev1.Service{
			{Name: "vault-active", Spec: corev1.ServiceSpec{Selector: labels.Merge(vaultLabels, labels.Set{"vault-active": "true"})}},
			{Name: "without-selector"},
		},
		budgets: []policyv1.PodDisruptionBudget{{
			Name: "vault",
			Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: vaultLabels}},
		}},
	}
}

func TestDescribePolicies(t *testing.T) {
	text, err := hardened().describe(vaultLabels)
	if want := "the NetworkPolicies that select the Vault pods are default-deny (created 2026-03-01T02:03:04Z), vault-peers (created 2026-03-01T02:03:04Z)"; err != nil || text != want {
		t.Errorf("%q (%v), want %q", text, err, want)
	}
	bare := hardened()
	bare.policies = bare.policies[2:]
	if text, err := bare.describe(vaultLabels); err != nil || text != "none of the 1 NetworkPolicies in the namespace selects the Vault pods" {
		t.Errorf("%q (%v)", text, err)
	}
	broken := hardened()
	broken.policies[0].Spec.PodSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "a", Operator: "Likes"}}
	_, err = broken.describe(vaultLabels)
	expectError(t, "a selector that cannot be read", err, "default-deny")
}

// A labeled probe pod is useful only if a policy allows those labels.
func TestWelcomes(t *testing.T) {
	client := labels.Set{clientLabel: clientValue}
	withIngressFrom := func(from ...networkingv1.NetworkPolicyPeer) podSelectors {
		s := hardened()
		s.policies[1].Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: from}}
		return s
	}
	pods := func(selector labels.Set) networkingv1.NetworkPolicyPeer {
		return networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{MatchLabels: selector}, NamespaceSelector: &metav1.LabelSelector{}}
	}
	for name, c := range map[string]struct {
		around podSelectors
		want   bool
	}{
		"the stack's own":     {withIngressFrom(pods(client)), true},
		"labels of their own": {withIngressFrom(pods(labels.Set{"role": "vault-client"})), false},
		"any pod":             {withIngressFrom(pods(nil)), false},
		"a namespace":         {withIngressFrom(networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{}}), false},
		"no peers":            {withIngressFrom(), false},
		"over other pods": {podSelectors{policies: []networkingv1.NetworkPolicy{func() networkingv1.NetworkPolicy {
			p := guards("others", labels.Set{"app": "web"})
			p.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{pods(client)}}}
			return p
		}()}}, false},
	} {
		if got, err := c.around.welcomes(vaultLabels, client); err != nil || got != c.want {
			t.Errorf("%s: %t (%v), want %t", name, got, err, c.want)
		}
	}
}

func TestStandIn(t *testing.T) {
	like, err := hardened().standIn(vaultLabels)
	if err != nil || like[testpod.InstanceLabel] != "" || like["component"] != "server" || len(like) != 2 {
		t.Errorf("the stand-in has %v (%v), want all but the instance", like, err)
	}
	// In HashiCorp's chart, policies select on the instance and Services on the component.
	chart := hardened()
	chart.policies[1] = guards("vault", labels.Set{"app.kubernetes.io/name": "vault", testpod.InstanceLabel: "vault"})
	if like, err := chart.standIn(vaultLabels); err != nil || like["component"] != "" || like[testpod.InstanceLabel] != "vault" {
		t.Errorf("the stand-in has %v (%v), want all but the component", like, err)
	}
	served := hardened()
	served.services[0].Spec.Selector = labels.Set{"vault-active": "true", "app.kubernetes.io/name": "vault"}
	served.policies[1] = guards("vault-peers", labels.Set{"app.kubernetes.io/name": "vault"})
	_, err = served.standIn(vaultLabels)
	expectError(t, "a Service that takes any", err, "without label component it would still be selected by Service vault-active", "without label app.kubernetes.io/name different NetworkPolicies apply")
	counted := hardened()
	counted.budgets[0].Spec.Selector.MatchLabels = labels.Set{"app.kubernetes.io/name": "vault", "component": "server"}
	_, err = counted.standIn(vaultLabels)
	expectError(t, "a budget that counts it", err, "PodDisruptionBudget vault")
	adopted := hardened()
	adopted.own = labels.SelectorFromSet(labels.Set{"app.kubernetes.io/name": "vault"})
	_, err = adopted.standIn(vaultLabels)
	expectError(t, "a StatefulSet that adopts it", err, "the StatefulSet")
	_, err = hardened().standIn(nil)
	expectError(t, "no labels", err, "have no labels")
}
