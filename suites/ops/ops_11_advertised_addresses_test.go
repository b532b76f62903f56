package ops

import (
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// podAtIP is a pod with an address.
func podAtIP(name, ip string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "vault", Name: name,
		Status: corev1.PodStatus{PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}}},
	}
}

// slice has the endpoints of a Service; each is a host name and an address.
func slice(service string, endpoints ...[2]string) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{
		Namespace: "vault", Name: service + "-x", Labels: map[string]string{discoveryv1.LabelServiceName: service}}
	for _, e := range endpoints {
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{Hostname: &e[0], Addresses: []string{e[1]}})
	}
	return s
}

func service(name string) *corev1.Service {
	return &corev1.Service{Namespace: "vault", Name: name}
}

func TestAddressesOfPeers(t *testing.T) {
	vault := &target.Target{Namespace: "vault", Selector: labels.Everything(), Client: fake.NewClientset(
		podAtIP("vault-0", "10.0.0.1"), podAtIP("vault-1", "10.0.0.2"),
		service("vault-internal"), slice("vault-internal", [2]string{"vault-0", "10.0.0.1"}, [2]string{"vault-1", "10.0.0.2"}),
		service("vault-0"), slice("vault-0", [2]string{"", "10.0.0.1"}), // one Service per pod, as in bank-vaults
	)}
	names, err := dnsOf(t.Context(), vault)
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]string{
		"vault-0.vault-internal:8201":                         "",
		"vault-0.vault-internal.vault.svc.cluster.local:8201": "",
		"vault-0:8201":                         "",
		"10.0.0.1:8201":                        "",
		"10.0.0.2:8201":                        "resolves to 10.0.0.2",
		"10.0.0.9:8201":                        "resolves to 10.0.0.9",
		"vault-1.vault-internal:8201":          "resolves to 10.0.0.2",
		"vault-7.vault-internal:8201":          "no matching endpoint",
		"vault:8201":                           "does not resolve",
		"vault-0.vault-internl.vault.svc:8201": "does not resolve",
		"vault-0":                              "not in HOST:PORT format",
		"vault-0.example.org:8201":             "outside Vault's namespace",
		"vault-0.vault-internal.other.svc.cluster.local:1": "outside Vault's namespace",
	} {
		err := names.checkResolves("vault-0", address)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
	if err := names.checkResolves("8f1c", "10.0.0.2:8201"); err != nil {
		t.Errorf("a server that is not named after its pod: %v", err)
	}
	if err := names.checkResolves("8f1c", "192.0.2.1:8201"); !errors.Is(err, errExternalHost) {
		t.Errorf("a server in another cluster: %v", err)
	}
}

func TestAddressesForClients(t *testing.T) {
	leaf := &x509.Certificate{DNSNames: []string{"*.vault-internal", "vault.example.org"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	ingresses := []ingress.Route{{Host: "vault.apps.example.org"}, {Host: "vault.example.com", Passthrough: true}}
	for address, want := range map[string]string{
		"https://vault.apps.example.org":      "", // a Route that re-encrypts, with a certificate of its own
		"https://vault.example.com":           "not valid for that name",
		"https://vault-0.vault-internal:8200": "",
		"https://vault.example.org":           "",
		"https://vault-0:8200":                "not valid for that name",
		"https://10.0.0.1:8200":               errAddress.Error(),
		"":                                    "not a valid URL",
	} {
		err := match(t, leaf, coverAddress(place{"vault-0", address}, ingresses))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", address, err, want)
		}
	}
}
