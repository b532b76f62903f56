package isolation

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func toPeers(ports ...int) networkingv1.NetworkPolicyEgressRule {
	r := networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: labels.Set{"component": "server"}}}}}
	for _, p := range ports {
		port := intstr.FromInt(p)
		r.Ports = append(r.Ports, networkingv1.NetworkPolicyPort{Port: &port})
	}
	return r
}

func toNamespace(name string) networkingv1.NetworkPolicyEgressRule {
	return networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: labels.Set{corev1.LabelMetadataName: name}},
	}}}
}

// raftOnly prevents a follower from joining: it allows the Raft port between the pods, but not the API port, which
// the join request uses.
var raftOnly = egressPolicy("egress", toPeers(8201), toBlock("0.0.0.0/0", "10.244.0.0/16"), toNamespace("kube-system"))

func TestPeersCanConnect(t *testing.T) {
	deny := egressPolicy("deny")
	fromClients := guards("clients", labels.Set{"component": "server"})
	fromClients.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: labels.Set{"role": "client"}}}}}}
	elsewhere := egressPolicy("others")
	elsewhere.Spec.PodSelector.MatchLabels = labels.Set{"app": "web"}
	for name, c := range map[string]struct {
		policies  []networkingv1.NetworkPolicy
		api, raft bool
	}{
		"no policy":                    {nil, true, true},
		"over others":                  {[]networkingv1.NetworkPolicy{elsewhere}, true, true},
		"nothing goes out":             {[]networkingv1.NetworkPolicy{deny}, false, false},
		"raft passes, the join cannot": {[]networkingv1.NetworkPolicy{raftOnly}, false, true},
		"both, by two policies":        {[]networkingv1.NetworkPolicy{raftOnly, egressPolicy("join", toPeers(8200))}, true, true},
		"all ports":                    {[]networkingv1.NetworkPolicy{deny, egressPolicy("peers", toPeers())}, true, true},
		"by their own namespace":       {[]networkingv1.NetworkPolicy{egressPolicy("own", toNamespace("vault"))}, true, true},
		"by another namespace":         {[]networkingv1.NetworkPolicy{egressPolicy("other", toNamespace("kube-system"))}, false, false},
		"by their addresses":           {[]networkingv1.NetworkPolicy{egressPolicy("block", toBlock("10.244.0.0/16"))}, true, true},
		"only clients are allowed":     {[]networkingv1.NetworkPolicy{fromClients}, false, false},
	} {
		s := podSelectors{policies: c.policies, namespace: labels.Set{corev1.LabelMetadataName: "vault"}}
		for port, want := range map[int32]bool{8200: c.api, 8201: c.raft} {
			if got, err := s.canConnect(vaultLabels, vaultLabels, netip.MustParseAddr("10.244.1.3"), port, nil); err != nil || got != want {
				t.Errorf("%s: port %d is open between Vault pods: %t (%v), want %t", name, port, got, err, want)
			}
		}
	}
}

// A connection that is blocked for a probe pod is reported only if the policies also block it for the Vault pods.
func TestCutOff(t *testing.T) {
	vault := []corev1.Pod{pod("vault", "vault-0", "a", ""), pod("vault", "vault-1", "b", "")}
	vault[0].Status.PodIP, vault[1].Status.PodIP = "10.244.1.3", "10.244.2.3"
	api := endpointAt("the API server", "10.96.0.1", 443, open)
	api.without, api.behind = "nothing starts", []string{"172.18.0.2:6443"}
	visit := func(blockedPorts ...string) (all []found) {
		for _, d := range append(peerEndpoints(vault, 8200, 8201, true), api) {
			f := found{endpoint: d, probePod: "a pod like Vault's", Open: true}
			for _, port := range blockedPorts {
				if d.address[len(d.address)-len(port):] == port {
					f.Open = false
				}
			}
			all = append(all, f)
		}
		return all
	}
	withoutPort := found{endpoint: api}
	withoutPort.address = "10.96.0.1"
	noAPI := egressPolicy("no-api", toPeers(), toNamespace("kube-system"))
	toAPI := egressPolicy("api", toPeers(), by(toBlock("172.18.0.2/32"), entry(corev1.ProtocolTCP, 6443, 6443)))
	for name, c := range map[string]struct {
		policy networkingv1.NetworkPolicy
		all    []found
		want   []string
	}{
		"all is open":                         {raftOnly, visit(), nil},
		"raft passes, the join does not":      {raftOnly, visit(":8200"), []string{"port 8200 of vault-0 and vault-1, without which a new or wiped pod cannot join the Raft cluster"}},
		"something else blocks the probe pod": {egressPolicy("peers", toPeers()), visit(":8200", ":8201"), nil},
		"no way to the API server":            {noAPI, visit(":443"), []string{"the API server (10.96.0.1:443), without which nothing starts"}},
		"an invalid address is no finding":    {noAPI, []found{withoutPort}, nil},
		"an invalid address hides nothing":    {noAPI, append(visit(":443"), withoutPort), []string{"the API server (10.96.0.1:443), without which nothing starts"}},
		"only the probe pod is blocked":       {toAPI, visit(":443"), nil},
		"neither peers nor the API server":    {egressPolicy("deny"), visit(":8200", ":8201", ":443"), []string{"port 8200", "port 8201", "the API server"}},
	} {
		s := podSelectors{policies: []networkingv1.NetworkPolicy{c.policy}, namespace: labels.Set{corev1.LabelMetadataName: "vault"}}
		expectError(t, name, resultOf(c.all, reachRequiredEndpoints(&conformance.Case{}, s, written(t, c.policy), vaultLabels, nil)), c.want...)
	}
	if endpoints := peerEndpoints(vault[:1], 8200, 8201, true); endpoints[0].without != "" {
		t.Errorf("a single Vault pod requires %+v", endpoints)
	}
	if endpoints := peerEndpoints(vault, 8200, 8201, false); endpoints[0].without != "" || endpoints[1].without == "" {
		t.Errorf("without raft pods need each other to forward requests, not to join: %+v", endpoints)
	}
}

// The addresses of a cloud KMS cannot be enumerated.
func TestASealInTheCloudNeedsHTTPS(t *testing.T) {
	https, all := egressPolicy("kms", by(toBlock("0.0.0.0/0"), entry(corev1.ProtocolTCP, 443, 443))), egressPolicy("all", toBlock("0.0.0.0/0"))
	for name, c := range map[string]struct {
		policy networkingv1.NetworkPolicy
		spared []protocolPort
		want   string
	}{
		"with keys of its own":      {https, nil, "(TCP port 443)"},
		"with a KMS":                {https, []protocolPort{{corev1.ProtocolTCP, httpsPort}}, ""},
		"with a KMS, and all ports": {all, []protocolPort{{corev1.ProtocolTCP, httpsPort}}, "(TCP port 80)"},
	} {
		e := written(t, c.policy)
		e.spared = c.spared
		var err error
		if way := e.toInternet(); way != "" {
			err = errorOf(way)
		}
		if c.want == "" {
			expectError(t, name, err)
		} else {
			expectError(t, name, err, c.want)
		}
	}
}
