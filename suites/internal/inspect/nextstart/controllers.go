package nextstart

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// certificateRequest is a Certificate of cert-manager. Its zero value is an unknown one.
type certificateRequest struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		SecretName, CommonName string
		DNSNames, IPAddresses  []string
		IssuerRef              struct{ Name string }
		// These add keys to the Secret.
		Keystores, AdditionalOutputFormats json.RawMessage
	}
}

// absentSecret returns the name of the Secret with a listener's certificate, if the manifests lack it.
func (s *Start) absentSecret(l vaulthcl.Listener) string {
	_, err := s.FileAt(l.Attributes[listenerTLS.cert])
	sources := podspec.Providers(s.Spec, s.Vault(), l.Attributes[listenerTLS.cert])
	if len(sources) != 1 || sources[0].Source.Kind != podspec.Secret || !errors.Is(err, podspec.ErrNotInManifests) {
		return ""
	}
	return sources[0].Source.Name
}

// requestedCertificate returns the Certificate in the manifests from which cert-manager creates a listener's Secret.
func (s *Start) requestedCertificate(c Cluster, l vaulthcl.Listener) certificateRequest {
	if secret := s.absentSecret(l); secret != "" {
		return c.certificates()[secret]
	}
	return certificateRequest{}
}

// lacks returns an error if the certificate is known not to cover a name. Some issuers add the common name to it.
func (c certificateRequest) lacks(name string) error {
	if c.Metadata.Name == "" || !podspec.Literal(name) {
		return nil
	}
	leaf := x509.Certificate{DNSNames: append([]string{c.Spec.CommonName}, c.Spec.DNSNames...)}
	if slices.ContainsFunc(leaf.DNSNames, func(pattern string) bool { return !podspec.Literal(pattern) }) {
		return nil // a GitOps tool fills it in
	}
	for _, address := range c.Spec.IPAddresses {
		leaf.IPAddresses = append(leaf.IPAddresses, net.ParseIP(address))
	}
	switch {
	case name == podIP:
		return fmt.Errorf("Certificate %s cannot cover the pods' IP addresses", c.Metadata.Name)
	case leaf.VerifyHostname(name) != nil:
		return fmt.Errorf("Certificate %s does not request the name %s", c.Metadata.Name, name)
	}
	return nil
}

// List returns the objects in the manifests, of any version. A field with another type than in T keeps its zero value.
func List[T any](ctx context.Context, client kubernetes.Interface, group, namespace, resource string) []T {
	var list struct{ Items []T }
	// The request fails only if the manifests have no such object.
	text, _ := client.CoreV1().RESTClient().Get().AbsPath("/apis", group, "v1").Namespace(namespace).Resource(resource).DoRaw(ctx)
	_ = json.Unmarshal(text, &list)
	return list.Items
}

// requestedCertificates returns cert-manager's Certificates by their Secret, including those of an annotated Ingress.
func requestedCertificates(ctx context.Context, client kubernetes.Interface, namespace string) map[string]certificateRequest {
	all := map[string]certificateRequest{}
	for _, in := range List[networkingv1.Ingress](ctx, client, networkingv1.GroupName, namespace, "ingresses") {
		for _, section := range in.Spec.TLS {
			if c := all[section.SecretName]; in.Annotations["cert-manager.io/issuer"]+in.Annotations["cert-manager.io/cluster-issuer"] != "" {
				c.Metadata.Name, c.Spec.DNSNames = section.SecretName, append(c.Spec.DNSNames, section.Hosts...)
				all[section.SecretName] = c
			}
		}
	}
	for _, c := range List[certificateRequest](ctx, client, "cert-manager.io", namespace, "certificates") {
		all[c.Spec.SecretName] = c
	}
	return all
}

// secretRequest is an ExternalSecret or a SealedSecret.
type secretRequest struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Data          []struct{ SecretKey string }
		EncryptedData map[string]string
		DataFrom      json.RawMessage
		Template      struct{ Data json.RawMessage }
		Target        struct {
			Name, CreationPolicy string
			Template             struct{ Data, TemplateFrom json.RawMessage }
		}
	}
}

// futureKeys returns the keys of a Secret that a controller creates from the manifests; nil if they are unknown.
func futureKeys(ctx context.Context, client kubernetes.Interface, o podspec.Object) (keys []string) {
	c, issued := requestedCertificates(ctx, client, o.Namespace)[o.Name]
	if issued && c.Spec.Keystores == nil && c.Spec.AdditionalOutputFormats == nil {
		keys = []string{"tls.crt", "tls.key", "ca.crt"}
	}
	external := List[secretRequest](ctx, client, "external-secrets.io", o.Namespace, "externalsecrets")
	for _, one := range append(external, List[secretRequest](ctx, client, "bitnami.com", o.Namespace, "sealedsecrets")...) {
		spec, to := one.Spec, one.Spec.Target
		if cmp.Or(to.Name, one.Metadata.Name) != o.Name {
			continue
		}
		if to.CreationPolicy == "Merge" || len(spec.DataFrom)+len(spec.Template.Data)+len(to.Template.Data)+len(to.Template.TemplateFrom) > 0 {
			return nil
		}
		keys = slices.AppendSeq(keys, maps.Keys(spec.EncryptedData))
		for _, entry := range spec.Data {
			keys = append(keys, entry.SecretKey)
		}
	}
	return keys
}
