package stack

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// certManagerRoot is the common name of the root CA in cert-manager.yaml.
const certManagerRoot = "vaultproof vault"

// builtinRoot returns the common name of the built-in issuer's root CA.
func builtinRoot(namespace string) string { return "vaultproof " + namespace }

// signedBy reports whether the key pair has a certificate whose issuer has this common name.
func signedBy(pair issuer.Keypair, name string) bool {
	certificate, err := issuer.Leaf(pair.Cert)
	return err == nil && certificate.Issuer.CommonName == name
}

// keepRootName makes cert-manager keep a root CA of the built-in issuer, unless a patch names the root. With another
// name, cert-manager would reissue the root, and clients would reject the next server certificate.
func keepRootName(ctx context.Context, client kubernetes.Interface, objects kube.Objects, namespace string) error {
	name, _, _ := unstructured.NestedString(objects.Find("Certificate", "vault-ca").Object, "spec", "commonName")
	if name != certManagerRoot {
		return nil
	}
	for secret := range issuedSecrets {
		pair, err := readKeypair(ctx, client, namespace, secret)
		if err != nil {
			return err
		}
		if signedBy(pair, builtinRoot(namespace)) {
			return objects.Set("Certificate", "vault-ca", builtinRoot(namespace), "spec", "commonName")
		}
	}
	return nil
}

// requestTakeover makes cert-manager replace a server certificate that it did not issue. cert-manager keeps one that
// has the right names, regardless of who signed it, unless the Secret names another issuer.
func requestTakeover(ctx context.Context, client kubernetes.Interface, secret *corev1.Secret) error {
	if secret.Annotations[certManagerName] != "" || secret.Annotations[certManagerIssuer] != "" {
		return nil
	}
	root, err := readKeypair(ctx, client, secret.Namespace, authoritySecret)
	if err != nil {
		return err
	}
	// Earlier releases let cert-manager rename the root, which keepRootName reverts.
	trusted := builtinRoot(secret.Namespace)
	if trusted != certManagerRoot && signedBy(keypairOf(secret), trusted) && signedBy(root, certManagerRoot) {
		return fmt.Errorf("the root CA does not have the name %q yet", trusted)
	}
	// The resource version protects a certificate that cert-manager has issued in the meantime.
	patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":{%q:"vaultproof-built-in"}}}`,
		secret.ResourceVersion, certManagerIssuer)
	_, err = client.CoreV1().Secrets(secret.Namespace).Patch(ctx, secret.Name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: kube.FieldManager})
	return err
}
