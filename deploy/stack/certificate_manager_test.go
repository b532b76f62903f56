package stack

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// certManager is the discovery information of a cluster with cert-manager.
var certManager = []*metav1.APIResourceList{{GroupVersion: certManagerGroup, APIResources: []metav1.APIResource{{Name: "certificates", Kind: "Certificate"}}}}

func TestHasCertManager(t *testing.T) {
	c := client("")
	if has, err := hasCertManager(c); has || err != nil {
		t.Errorf("without cert-manager: got %v (%v), want false", has, err)
	}
	c.Resources = certManager
	if has, err := hasCertManager(c); !has || err != nil {
		t.Errorf("with cert-manager: got %v (%v), want true", has, err)
	}
}

func TestCertManagerWritesTheSameSecrets(t *testing.T) {
	opts := testOptions()
	opts.Namespace, opts.Host = "keys", "vault.example.org"
	objects, err := certManagerObjects(opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range objects {
		if !kube.Managed(object) || object.GetKind() != "Namespace" && object.GetNamespace() != "keys" {
			t.Errorf("%s is not managed, or not in the namespace", kube.String(object))
		}
	}
	for secret, certificate := range issuedSecrets { // otherwise a removal would treat them as foreign
		labels, _, _ := unstructured.NestedStringMap(objects.Find("Certificate", certificate).Object, "spec", "secretTemplate", "labels")
		if labels[kube.ManagedByLabel] != kube.ManagedBy {
			t.Errorf("Secret %s gets the labels %v, without the managed-by label", secret, labels)
		}
	}
	server, root := objects.Find("Certificate", "vault-server"), objects.Find("Certificate", "vault-ca")
	if server == nil || root == nil || objects.Find("Namespace", "keys") == nil {
		t.Fatal("a certificate, or the namespace, is missing")
	}
	for object, want := range map[*unstructured.Unstructured]string{server: tlsSecret, root: authoritySecret} {
		if name, _, _ := unstructured.NestedString(object.Object, "spec", "secretName"); name != want {
			t.Errorf("%s is written into Secret %s, want %s", kube.String(object), name, want)
		}
	}
	dns, _, _ := unstructured.NestedStringSlice(server.Object, "spec", "dnsNames")
	ips, _, _ := unstructured.NestedStringSlice(server.Object, "spec", "ipAddresses")
	var all []string
	all = append(append(all, dns...), ips...)
	want := serverNames("keys", "vault.example.org")
	slices.Sort(all)
	slices.Sort(want)
	if !slices.Equal(all, want) || !slices.Equal(ips, []string{"127.0.0.1"}) {
		t.Errorf("the names are %v and %v", dns, ips)
	}
}

func TestVerifyIssued(t *testing.T) {
	first := deployed(t, leafLifetime, rootLifetime)
	secret := stored(tlsSecret, first.server)
	if verifyIssued(secret, testOptions()) == nil {
		t.Error("a certificate from the built-in issuer was accepted as cert-manager's")
	}
	secret.Annotations = map[string]string{certManagerName: "vault-server"}
	if err := verifyIssued(secret, testOptions()); err != nil {
		t.Error(err)
	}
	other := testOptions()
	other.Host = "vault.example.org"
	if verifyIssued(secret, other) == nil {
		t.Error("a certificate for other names was accepted")
	}
}

// Otherwise preflight would reject a second deployment because of the Secrets that the first one requested.
func TestCertManagerSecretsAreNotForeign(t *testing.T) {
	for name, c := range map[string]struct {
		apiResources []*metav1.APIResourceList
		certificate  string // that the live Secret was written for
		left         bool
	}{
		"written by cert-manager":         {certManager, "vault-server", true},
		"written for another Certificate": {certManager, "web", false},
		"written by another client":       {certManager, "", false},
		"cert-manager is not installed":   {nil, "vault-server", false},
	} {
		secret := &corev1.Secret{Namespace: "vault", Name: tlsSecret, Annotations: map[string]string{certManagerName: c.certificate}}
		cluster := client("", secret)
		cluster.Resources = c.apiResources
		objects, err := withoutIssued(t.Context(), cluster, rendered(t))
		if err != nil || (objects.Find("Secret", tlsSecret) == nil) != c.left || objects.Find("Secret", authoritySecret) == nil || objects.Find("StatefulSet", statefulSetName) == nil {
			t.Errorf("%s: the Secret is left out: %t (%v), want %t, and nothing else", name, objects.Find("Secret", tlsSecret) == nil, err, c.left)
		}
	}
}

// A removal identifies managed objects by their label.
func TestCertManagerSecretsAreLabeled(t *testing.T) {
	written := func(name, certificate string) *corev1.Secret {
		return &corev1.Secret{Namespace: "vault", Name: name, Annotations: map[string]string{certManagerName: certificate}}
	}
	cluster := client("", written(tlsSecret, "vault-server"), written(authoritySecret, "web"))
	if err := labelIssued(t.Context(), cluster, "vault"); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{tlsSecret: kube.ManagedBy, authoritySecret: ""} {
		secret, err := cluster.CoreV1().Secrets("vault").Get(t.Context(), name, metav1.GetOptions{})
		if err != nil || secret.Labels[kube.ManagedByLabel] != want {
			t.Errorf("Secret %s has the labels %v (%v), want %q", name, secret.Labels, err, want)
		}
	}
	if err := labelIssued(t.Context(), client(""), "vault"); err != nil {
		t.Errorf("no Secret yet: %v", err)
	}
}
