package clients

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

var (
	esoVersion = schema.GroupVersion{Group: "external-secrets.io", Version: "v1"}
	vsoVersion = schema.GroupVersion{Group: "secrets.hashicorp.com", Version: "v1beta1"}
)

var must = testutil.Must

// vaultWith returns the Vault vault/vault in a cluster with both operators and these manifests.
func vaultWith(t *testing.T, manifests ...string) *Vault {
	t.Helper()
	var typed, custom []runtime.Object
	for _, manifest := range manifests {
		text, err := yaml.YAMLToJSON([]byte(manifest))
		must(t, err)
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(text, nil, nil)
		if runtime.IsNotRegisteredError(err) {
			u := &unstructured.Unstructured{}
			must(t, u.UnmarshalJSON(text))
			custom = append(custom, u)
			continue
		}
		must(t, err)
		typed = append(typed, object)
	}
	lists := map[schema.GroupVersionResource]string{}
	for _, resource := range []string{"secretstores", "clustersecretstores", "externalsecrets"} {
		lists[esoVersion.WithResource(resource)] = "TestList"
	}
	for _, resource := range []string{"vaultconnections", "vaultauthglobals", "vaultauths", "vaultstaticsecrets", "vaultdynamicsecrets", "vaultpkisecrets"} {
		lists[vsoVersion.WithResource(resource)] = "TestList"
	}
	client := fake.NewClientset(typed...)
	client.Resources = []*metav1.APIResourceList{{GroupVersion: esoVersion.String()}, {GroupVersion: vsoVersion.String()}}
	v := &Vault{
		Target: &target.Target{
			Client: client, Config: &rest.Config{Host: "https://rancher.example.org/k8s/clusters/c-1"},
			Namespace: "vault", ActiveService: "vault-active", HeadlessService: "vault-internal", ClientServices: []string{"vault"},
		},
		objects: dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists, custom...),
	}
	v.addresses.once.Do(func() { v.addresses.hosts = []string{"vault.example.org"} })
	return v
}

func TestOwnership(t *testing.T) {
	v := vaultWith(t)
	for address, want := range map[string]Ownership{
		"http://vault.vault:8200": Ours, "https://vault-active.vault.svc:8200": Ours, "https://Vault.vault.svc.corp.internal.:8200/": Ours,
		"https://vault-0.vault-internal.vault.svc.cluster.local:8200": Ours, "https://vault.example.org": Ours,
		"http://vault.staging.svc:8200": Other, "http://other.vault.svc.cluster.local": Other,
		"https://vault.example.com": Unclear, "https://vault.vault.example.com": Unclear, "http://vault:8200": Unclear, "": Unclear,
	} {
		if got := v.owns(t.Context(), address, "shop"); got != want {
			t.Errorf("%q: got %d, want %d", address, got, want)
		}
	}
	if got := v.owns(t.Context(), "http://vault:8200", "vault"); got != Ours {
		t.Errorf("a short name in Vault's namespace: got %d", got)
	}
}
