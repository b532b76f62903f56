package provision

import (
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestClientsOf(t *testing.T) {
	vault := map[string]string{"app": "vault"}
	found := &target.Target{
		Client: fake.NewClientset(&corev1.Pod{
			Namespace: "ns", Name: "vault-0", Labels: vault,
			Spec: corev1.PodSpec{NodeName: "node-a"}, Status: corev1.PodStatus{PodIP: "10.0.0.1"},
		}),
		Namespace: "ns", Selector: labels.SelectorFromSet(vault), ActiveService: "vault-active", ServerName: "vault.example.org", CA: []byte("pem"),
	}
	clients, err := clientsOf(t.Context(), found)
	if err != nil {
		t.Fatal(err)
	}
	if clients.Address != "https://vault-active.ns.svc:8200" || clients.ServerName != found.ServerName || clients.Pods["vault-0"] != "10.0.0.1" || !slices.Equal(clients.Avoid, []string{"node-a"}) {
		t.Errorf("the client options are %+v", clients)
	}
	found.CA = nil
	if _, err := clientsOf(t.Context(), found); err == nil || !strings.Contains(err.Error(), "set tls.caFile in a target file") {
		t.Errorf("without a CA: %v, want an error with the fix", err)
	}
	found.PublicCA = []byte("public")
	if clients, err := clientsOf(t.Context(), found); err != nil || string(clients.CA) != "public" {
		t.Errorf("with a certificate of a public CA they verify Vault with %q (%v)", clients.CA, err)
	}
}

// Operations without an engine are omitted.
func TestMix(t *testing.T) {
	if mix := (&Access{Engines: probe.Engines{Transit: "transit", SSH: "ssh"}}).Mix(25); mix.Registers != 25 || mix.Transit == 0 || mix.Leases == 0 {
		t.Errorf("with all engines the mix is %+v", mix)
	}
	if mix := (&Access{}).Mix(25); mix.Registers != 25 || mix.Transit != 0 || mix.Leases != 0 {
		t.Errorf("without engines the mix is %+v", mix)
	}
}

func TestClientsOfAVaultWithoutTLS(t *testing.T) {
	vault := map[string]string{"app": "vault"}
	for proxy, want := range map[string]probe.Options{
		"":              {},
		"istio-proxy":   {Namespace: "ns", PodDomain: "internal.ns.svc", Labels: map[string]string{"sidecar.istio.io/inject": "true", istioRevision: "canary"}},
		"linkerd-proxy": {Namespace: "ns", PodDomain: "internal.ns.svc", Annotations: map[string]string{"linkerd.io/inject": "enabled"}},
	} {
		pod := &corev1.Pod{
			Namespace: "ns", Name: "vault-0", Labels: labels.Merge(vault, labels.Set{istioRevision: "canary"}),
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}, {Name: proxy}}},
		}
		found := &target.Target{
			Client: fake.NewClientset(&appsv1.StatefulSet{Namespace: "ns", Name: "vault"}), Plaintext: true,
			Namespace: "ns", StatefulSet: "vault", Selector: labels.SelectorFromSet(vault), ActiveService: "vault-active", HeadlessService: "internal",
		}
		got, err := clientsOf(t.Context(), found)
		if err != nil || got.Address != "http://vault-active.ns.svc:8200" {
			t.Fatalf("proxy %q: address %q (%v)", proxy, got.Address, err)
		}
		joinMesh(&got, found, strings.TrimSuffix(proxy, "-proxy"), []corev1.Pod{*pod})
		if got.Namespace != want.Namespace || got.PodDomain != want.PodDomain || !maps.Equal(got.Labels, want.Labels) || !maps.Equal(got.Annotations, want.Annotations) {
			t.Errorf("proxy %q: got %+v, want %+v", proxy, got, want)
		}
	}
}
