package isolation

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// rulesOf returns the rules that apply to a pod. If no policy restricts the direction, one rule allows everything.
func (s podSelectors) rulesOf(pod labels.Set, direction networkingv1.PolicyType) (rules []kube.NetworkRule, _ error) {
	policies, err := s.restricting(pod, direction)
	if len(policies) == 0 {
		return []kube.NetworkRule{{}}, err
	}
	for _, p := range policies {
		rules = append(rules, kube.NetworkRules(p, direction)...)
	}
	return rules, err
}

// canConnect reports whether the policy specs allow one pod in Vault's namespace to connect to a port of another, whose
// address is at. Both egress and ingress must be allowed.
func (s podSelectors) canConnect(from, to labels.Set, at netip.Addr, port int32, declared []corev1.ContainerPort) (bool, error) {
	client := kube.NetworkPod{Labels: from, NamespaceLabels: s.namespace, Address: at, Policies: s.policies}
	server := client
	server.Labels, server.Ports = to, declared
	egress, ingress, err := kube.BlockingPolicies(client, server, port)
	return len(egress)+len(ingress) == 0, err
}
