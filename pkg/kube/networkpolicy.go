package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
)

// NetworkPod has the properties of a pod that NetworkPolicies depend on.
type NetworkPod struct {
	Namespace               string
	Labels, NamespaceLabels labels.Set
	Address                 netip.Addr
	Ports                   []corev1.ContainerPort
	// Policies are all NetworkPolicies in its namespace.
	Policies []networkingv1.NetworkPolicy
}

// BlockingPolicies returns the names of the NetworkPolicies that block a TCP connection: those that restrict the egress
// of from, and those that restrict the ingress of to. A list is empty if any rule allows its direction.
func BlockingPolicies(from, to NetworkPod, port int32) (egress, ingress []string, _ error) {
	egress, egressErr := from.blocking(networkingv1.PolicyTypeEgress, to, port, to.Ports)
	ingress, err := to.blocking(networkingv1.PolicyTypeIngress, from, port, to.Ports)
	return egress, ingress, cmp.Or(egressErr, err)
}

func (p NetworkPod) blocking(
	direction networkingv1.PolicyType, peer NetworkPod, port int32, declared []corev1.ContainerPort,
) (names []string, _ error) {
	for _, policy := range p.Policies {
		selected, err := selects(&policy.Spec.PodSelector, p.Labels)
		if err != nil {
			return nil, fmt.Errorf("reading the selector of NetworkPolicy %s: %w", policy.Name, err)
		}
		if !selected || !PolicyRestricts(policy, direction) {
			continue
		}
		for _, rule := range NetworkRules(policy, direction) {
			if !OpensPort(rule.Ports, port, declared) {
				continue
			}
			allowed, err := peer.MatchesAny(rule.Peers, p.Namespace)
			if err != nil || allowed {
				return nil, err
			}
		}
		names = append(names, policy.Name)
	}
	return names, nil
}

// PolicyRestricts reports whether a policy restricts traffic in a direction. Without policyTypes, a policy always restricts
// ingress, and restricts egress if it has an egress rule.
func PolicyRestricts(p networkingv1.NetworkPolicy, direction networkingv1.PolicyType) bool {
	if len(p.Spec.PolicyTypes) == 0 {
		return direction == networkingv1.PolicyTypeIngress || len(p.Spec.Egress) > 0
	}
	return slices.Contains(p.Spec.PolicyTypes, direction)
}

// NetworkRule is an ingress or egress rule.
type NetworkRule struct {
	Peers []networkingv1.NetworkPolicyPeer // empty means all
	Ports []networkingv1.NetworkPolicyPort // empty means all
}

// NetworkRules returns the rules of a policy for one direction.
func NetworkRules(p networkingv1.NetworkPolicy, direction networkingv1.PolicyType) (all []NetworkRule) {
	if direction == networkingv1.PolicyTypeIngress {
		for _, r := range p.Spec.Ingress {
			all = append(all, NetworkRule{r.From, r.Ports})
		}
		return all
	}
	for _, r := range p.Spec.Egress {
		all = append(all, NetworkRule{r.To, r.Ports})
	}
	return all
}

// OpensPort reports whether a rule's ports include a TCP port. An empty list includes all ports.
func OpensPort(ports []networkingv1.NetworkPolicyPort, port int32, declared []corev1.ContainerPort) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		switch {
		case p.Protocol != nil && *p.Protocol != corev1.ProtocolTCP:
			return false
		case p.Port == nil:
			return true
		case p.Port.Type == intstr.String:
			return slices.ContainsFunc(declared, func(d corev1.ContainerPort) bool { return d.Name == p.Port.StrVal && d.ContainerPort == port })
		default:
			return p.Port.IntVal <= port && port <= *cmp.Or(p.EndPort, &p.Port.IntVal)
		}
	})
}

// MatchesAny reports whether the pod is one of the peers of a rule in a namespace. An empty list matches every pod.
func (p NetworkPod) MatchesAny(peers []networkingv1.NetworkPolicyPeer, namespace string) (bool, error) {
	for _, peer := range peers {
		matches, err := p.matches(peer, namespace)
		if err != nil || matches {
			return matches, err
		}
	}
	return len(peers) == 0, nil
}

func (p NetworkPod) matches(peer networkingv1.NetworkPolicyPeer, namespace string) (bool, error) {
	if peer.IPBlock != nil { // some network plugins apply IP blocks to pods too
		for _, text := range peer.IPBlock.Except {
			except, err := netip.ParsePrefix(text)
			if err != nil || except.Contains(p.Address) {
				return false, err
			}
		}
		cidr, err := netip.ParsePrefix(peer.IPBlock.CIDR)
		return cidr.Contains(p.Address), err
	}
	if peer.NamespaceSelector == nil && p.Namespace != namespace {
		return false, nil
	}
	byLabels, labelErr := selects(peer.PodSelector, p.Labels)
	byNamespace, err := selects(peer.NamespaceSelector, p.NamespaceLabels)
	return byLabels && byNamespace, cmp.Or(labelErr, err)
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

// TCPEgress returns an unstructured egress rule that allows TCP connections to ports of a network.
func TCPEgress(cidr string, ports ...uint16) any {
	var open []any
	for _, port := range ports {
		open = append(open, map[string]any{"protocol": "TCP", "port": int64(port)})
	}
	return map[string]any{"to": []any{map[string]any{"ipBlock": map[string]any{"cidr": cidr}}}, "ports": open}
}

// foreignPolicies lists the API paths of network policy types other than Kubernetes' NetworkPolicy. Such a policy may
// allow traffic that the NetworkPolicies block.
var foreignPolicies = []struct{ group, path string }{
	{"cilium.io", "v2/namespaces/NAMESPACE/ciliumnetworkpolicies"},
	{"cilium.io", "v2/ciliumclusterwidenetworkpolicies"},
	{"crd.projectcalico.org", "v1/namespaces/NAMESPACE/networkpolicies"},
	{"crd.projectcalico.org", "v1/globalnetworkpolicies"},
	{"policy.networking.k8s.io", "v1alpha1/adminnetworkpolicies"},
}

// ForeignNetworkPolicy returns a kind of policy other than NetworkPolicy that may apply to a namespace, or "".
func ForeignNetworkPolicy(ctx context.Context, client kubernetes.Interface, namespace string) (string, error) {
	groups, err := client.Discovery().ServerGroups()
	if err != nil {
		return "", fmt.Errorf("listing the cluster's API groups: %w", err)
	}
	for _, p := range foreignPolicies {
		if !slices.ContainsFunc(groups.Groups, func(g metav1.APIGroup) bool { return g.Name == p.group }) {
			continue
		}
		kind := p.path[strings.LastIndex(p.path, "/")+1:] + "." + p.group
		raw, err := client.Discovery().RESTClient().Get().AbsPath("/apis", p.group, strings.ReplaceAll(p.path, "NAMESPACE", namespace)).Param("limit", "1").DoRaw(ctx)
		switch {
		case apierrors.IsNotFound(err):
			continue
		case err != nil:
			return "", fmt.Errorf("listing %s: %w", kind, err)
		}
		var list struct{ Items []json.RawMessage }
		if err := json.Unmarshal(raw, &list); err != nil {
			return "", fmt.Errorf("reading the list of %s: %w", kind, err)
		}
		if len(list.Items) > 0 {
			return kind, nil
		}
	}
	return "", nil
}
