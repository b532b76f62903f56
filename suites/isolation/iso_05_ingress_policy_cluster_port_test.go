package isolation

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestOnlyPeersAllowed(t *testing.T) {
	number := func(port int) networkingv1.NetworkPolicyPort {
		p := intstr.FromInt(port)
		return networkingv1.NetworkPolicyPort{Port: &p}
	}
	named := intstr.FromString("cluster")
	udp, last := corev1.ProtocolUDP, int32(8300)
	upTo := number(8000)
	upTo.EndPort = &last
	with := func(set labels.Set) *metav1.LabelSelector { return &metav1.LabelSelector{MatchLabels: set} }
	peers := networkingv1.NetworkPolicyPeer{PodSelector: with(labels.Set{"component": "server"})}
	apps := networkingv1.NetworkPolicyPeer{NamespaceSelector: with(labels.Set{"team": "apps"})}
	declared := []corev1.ContainerPort{{Name: "cluster", ContainerPort: 8201}}
	for name, c := range map[string]struct {
		from  networkingv1.NetworkPolicyPeer
		ports []networkingv1.NetworkPolicyPort
		want  []string
	}{
		"peers":                     {peers, []networkingv1.NetworkPolicyPort{number(8200), number(8201)}, nil},
		"clients on the API port":   {apps, []networkingv1.NetworkPolicyPort{number(8200)}, nil},
		"another cluster":           {networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "10.1.0.0/16"}}, nil, nil},
		"another protocol":          {apps, []networkingv1.NetworkPolicyPort{{Protocol: &udp}}, nil},
		"the chart, narrowed":       {apps, []networkingv1.NetworkPolicyPort{number(8200), number(8201)}, []string{"NetworkPolicy clients (created 2026-03-01T02:03:04Z) allows all pods in namespaces with team=apps to connect to port 8201"}},
		"by its name":               {apps, []networkingv1.NetworkPolicyPort{{Port: &named}}, []string{"port 8201"}},
		"in a range":                {apps, []networkingv1.NetworkPolicyPort{upTo}, []string{"port 8201"}},
		"all ports":                 {apps, nil, []string{"port 8201"}},
		"all pods in the namespace": {networkingv1.NetworkPolicyPeer{PodSelector: with(nil)}, nil, []string{"all pods in its own namespace"}},
	} {
		policy := guards("clients", labels.Set{"component": "server"})
		policy.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{c.from}, Ports: c.ports}}
		s := podSelectors{policies: []networkingv1.NetworkPolicy{policy}}
		if err := s.onlyPeersAllowed(vaultLabels, 9201, declared); err != nil && len(c.ports) != 0 {
			t.Errorf("%s: a port that the policy does not name: %v", name, err)
		}
		expectError(t, name, s.onlyPeersAllowed(vaultLabels, 8201, declared), c.want...)
	}
}
