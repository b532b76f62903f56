package isolation

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// about reports whether a policy limits what comes in, or what goes out. Without policyTypes it
// always limits the one, and the other if it has a rule for it.
func about(p networkingv1.NetworkPolicy, direction networkingv1.PolicyType) bool {
	if len(p.Spec.PolicyTypes) == 0 {
		return direction == networkingv1.PolicyTypeIngress || len(p.Spec.Egress) > 0
	}
	return slices.Contains(p.Spec.PolicyTypes, direction)
}

// peerRule is a rule of one direction.
type peerRule struct {
	peers []networkingv1.NetworkPolicyPeer // none: all
	ports []networkingv1.NetworkPolicyPort // none: all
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

// peersMeet reports whether the NetworkPolicies, as they are written, let one Vault pod connect to
// a port of another, which has the address at. Both the way out and the way in have to be open.
func (s surroundings) peersMeet(pod labels.Set, at netip.Addr, port int32, declared []corev1.ContainerPort) (bool, error) {
	policies, err := s.over(pod)
	if err != nil {
		return false, err
	}
	for _, direction := range []networkingv1.PolicyType{networkingv1.PolicyTypeEgress, networkingv1.PolicyTypeIngress} {
		limited, allowed := false, false
		for _, p := range policies {
			if !about(p, direction) {
				continue
			}
			limited = true
			for _, r := range peerRules(p, direction) {
				if allowed || !opens(r.ports, port, declared) {
					continue
				}
				if allowed, err = s.anyMeans(r.peers, pod, at); err != nil {
					return false, fmt.Errorf("reading the peers that NetworkPolicy %s allows for the Vault pods: %w", p.Name, err)
				}
			}
		}
		if limited && !allowed {
			return false, nil
		}
	}
	return true, nil
}

// anyMeans reports whether one of a rule's peers is a pod of Vault's own namespace with these labels
// and this address. No peers are all.
func (s surroundings) anyMeans(peers []networkingv1.NetworkPolicyPeer, pod labels.Set, at netip.Addr) (bool, error) {
	for _, peer := range peers {
		if peer.IPBlock != nil {
			b, err := readBlock(peer.IPBlock)
			if err != nil {
				return false, err
			}
			if b.contains(at) { // some networks let blocks hold for pods too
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

// selects reports whether a selector matches. One that is not there matches all.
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
