package stack

import (
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// secretSignedBy returns a Secret in the namespace keys.
func secretSignedBy(g Gomega, name, root string) *corev1.Secret {
	ca, err := issuer.NewCA(root, rootLifetime)
	g.Expect(err).NotTo(HaveOccurred())
	return tlsObject(metav1.ObjectMeta{Namespace: "keys", Name: name}, issuer.Keypair{Cert: ca.PEM()})
}

func TestCertManagerKeepsTheRootThatClientsTrust(t *testing.T) {
	const builtin = "vaultproof keys"
	rename := Patch{Text: "kind: Certificate\nmetadata: {name: vault-ca}\nspec: {commonName: mine}"}
	for name, c := range map[string]struct {
		server, root, want string
		patches            []Patch
	}{
		"built-in issuer":               {builtin, builtin, builtin, nil},
		"cert-manager":                  {certManagerRoot, certManagerRoot, certManagerRoot, nil},
		"renamed by an earlier release": {builtin, certManagerRoot, builtin, nil},
		"another issuer":                {"corporate", builtin, builtin, nil},
		"patched":                       {builtin, builtin, "mine", []Patch{rename}},
	} {
		g := NewWithT(t)
		cluster := client("", secretSignedBy(g, tlsSecret, c.server), secretSignedBy(g, authoritySecret, c.root))
		cluster.Resources = certManager
		opts := withPatches(c.patches...)
		opts.Namespace = "keys"
		_, objects, err := expectedCertificates(t.Context(), cluster, opts)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(objects.Find("Certificate", "vault-ca").Object["spec"]).To(HaveKeyWithValue("commonName", c.want), name)
	}
}

func TestTakeoverWaitsForTheTrustedRoot(t *testing.T) {
	for root, requested := range map[string]bool{"vaultproof keys": true, certManagerRoot: false} {
		g := NewWithT(t)
		server := secretSignedBy(g, tlsSecret, "vaultproof keys")
		cluster := client("", server, secretSignedBy(g, authoritySecret, root))
		err := requestTakeover(t.Context(), cluster, server)
		g.Expect(err == nil).To(Equal(requested), "root %s: %v", root, err)
		server, err = cluster.CoreV1().Secrets("keys").Get(t.Context(), tlsSecret, metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(server.Annotations[certManagerIssuer] != "").To(Equal(requested), root)
	}
}
