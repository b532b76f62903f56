package isolation

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// restricts reports whether a policy restricts traffic in a direction. Without policyTypes, a policy always restricts
// ingress, and restricts egress if it has an egress rule.
func restricts(p networkingv1.NetworkPolicy, direction networkingv1.PolicyType) bool {
	if len(p.Spec.PolicyTypes) == 0 {
		return direction == networkingv1.PolicyTypeIngress || len(p.Spec.Egress) > 0
	}
	return slices.Contains(p.Spec.PolicyTypes, direction)
}

// peerRule is an ingress or egress rule.
type peerRule struct {
	peers []networkingv1.NetworkPolicyPeer // empty means all
	ports []networkingv1.NetworkPolicyPort // empty means all
}

func peerRules(p networkingv1.NetworkPolicy, direction networkingv1.PolicyType) (all []peerRule) {
	if direction == networkingv1.PolicyTypeIngress {
		for _, r := range p.Spec.Ingress {
			all = append(all, peerRule{r.From, r.Ports})
		}
		return all
	}
	for _, r := range p.Spec.Egress {
		all = append(all, peerRule{r.To, r.Ports})
	}
	return all
}

// rulesOf returns the rules that apply to a pod. If no policy restricts the direction, one rule allows everything.
func (s podSelectors) rulesOf(pod labels.Set, direction networkingv1.PolicyType) (rules []peerRule, _ error) {
	policies, err := s.over(pod)
	policies = slices.DeleteFunc(policies, func(p networkingv1.NetworkPolicy) bool { return !restricts(p, direction) })
	if len(policies) == 0 {
		return []peerRule{{}}, err
	}
	for _, p := range policies {
		rules = append(rules, peerRules(p, direction)...)
	}
	return rules, err
}

// canConnect reports whether the policy specs allow one pod in Vault's namespace to connect to a port of another, whose
// address is at. Both egress and ingress must be allowed.
func (s podSelectors) canConnect(from, to labels.Set, at netip.Addr, port int32, declared []corev1.ContainerPort) (bool, error) {
	allows := func(own, peer labels.Set, direction networkingv1.PolicyType) (allowed bool, err error) {
		rules, err := s.rulesOf(own, direction)
		for _, r := range rules {
			if err == nil && !allowed && opens(r.ports, port, declared) {
				allowed, err = s.anyPeerMatches(r.peers, peer, at)
			}
		}
		return allowed, err
	}
	leaves, egressErr := allows(from, to, networkingv1.PolicyTypeEgress)
	arrives, err := allows(to, from, networkingv1.PolicyTypeIngress)
	return leaves && arrives, cmp.Or(egressErr, err)
}

// anyPeerMatches reports whether any of a rule's peers matches a pod in Vault's namespace with these labels and this
// address. An empty list matches every pod.
func (s podSelectors) anyPeerMatches(peers []networkingv1.NetworkPolicyPeer, pod labels.Set, at netip.Addr) (bool, error) {
	for _, peer := range peers {
		if peer.IPBlock != nil {
			b, err := readBlock(peer.IPBlock)
			if err != nil {
				return false, err
			}
			if b.contains(at) { // some network plugins apply IP blocks to pods too
				return true, nil
			}
			continue
		}
		pods, err := selects(peer.PodSelector, pod)
		if err != nil {
			return false, err
		}
		namespace, err := selects(peer.NamespaceSelector, s.namespace)
		if err != nil {
			return false, err
		}
		if pods && namespace {
			return true, nil
		}
	}
	return len(peers) == 0, nil
}

// selects reports whether a selector matches. A nil selector matches everything.
func selects(selector *metav1.LabelSelector, set labels.Set) (bool, error) {
	if selector == nil {
		return true, nil
	}
	s, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return false, err
	}
	return s.Matches(set), nil
}
