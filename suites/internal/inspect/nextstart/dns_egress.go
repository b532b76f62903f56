package nextstart

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	dnsPort = 53
	// OpenShiftDNSPort is the port of OpenShift's DNS pods. Policies match it instead of the port of their Service.
	OpenShiftDNSPort = 5353
)

// MayResolveNames reports whether a pod whose egress is restricted to rules may be able to use DNS. Only false is
// proven, because the addresses and labels of the DNS servers are unknown.
func MayResolveNames(rules []kube.NetworkRule, namespace string, spec corev1.PodSpec) bool {
	// With these fields, the pod may resolve names locally or over TCP.
	overTCP := func(o corev1.PodDNSConfigOption) bool { return o.Name == "use-vc" }
	if len(spec.HostAliases) > 0 || spec.DNSPolicy == corev1.DNSNone ||
		spec.DNSConfig != nil && slices.ContainsFunc(spec.DNSConfig.Options, overTCP) {
		return true
	}
	mayBeDNS := func(peer networkingv1.NetworkPolicyPeer) bool {
		if peer.NamespaceSelector == nil { // an ipBlock may be NodeLocal DNSCache
			return peer.IPBlock != nil || namespace == metav1.NamespaceSystem
		}
		selected, known := kube.SelectsNamespace(peer.NamespaceSelector, metav1.NamespaceSystem, nil)
		return selected || !known || strings.Contains(metav1.FormatLabelSelector(peer.NamespaceSelector), "dns")
	}
	return slices.ContainsFunc(rules, func(r kube.NetworkRule) bool {
		return (len(r.Peers) == 0 || slices.ContainsFunc(r.Peers, mayBeDNS)) &&
			(len(r.Ports) == 0 || slices.ContainsFunc(r.Ports, mayBeDNSPort))
	})
}

func mayBeDNSPort(p networkingv1.NetworkPolicyPort) bool {
	if p.Protocol == nil || *p.Protocol != corev1.ProtocolUDP {
		return false
	}
	if p.Port == nil || p.Port.Type == intstr.String { // a named port may have any number
		return true
	}
	first, last := p.Port.IntVal, *cmp.Or(p.EndPort, &p.Port.IntVal)
	return first <= dnsPort && dnsPort <= last || first <= OpenShiftDNSPort && OpenShiftDNSPort <= last
}
