package nextstart

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// certificateRequest is a Certificate of cert-manager. Its zero value is an unknown one.
type certificateRequest struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		SecretName, CommonName string
		DNSNames, IPAddresses  []string
		IssuerRef              struct{ Name string }
	}
}

// absentSecret returns the name of the Secret with a listener's certificate, if the manifests lack it.
func (s *Start) absentSecret(l vaulthcl.Listener) string {
	mount, _ := podspec.MountOf(s.Vault(), l.Attributes[listenerTLS.cert])
	if mount == nil {
		return ""
	}
	sources := podspec.VolumeReferences(podspec.VolumeNamed(s.Spec, mount.Name), s.Namespace)
	if len(sources) != 1 || sources[0].Kind != podspec.Secret || !errors.Is(s.Contents[sources[0].Object].Err, podspec.ErrNotInManifests) {
		return ""
	}
	return sources[0].Name
}

// requestedCertificate returns the Certificate in the manifests from which cert-manager creates a listener's Secret.
func (s *Start) requestedCertificate(c Cluster, l vaulthcl.Listener) certificateRequest {
	secret := s.absentSecret(l)
	if secret == "" {
		return certificateRequest{}
	}
	for _, one := range c.certificates() {
		if one.Spec.SecretName == secret {
			return one
		}
	}
	return certificateRequest{}
}

// lacks returns an error if the certificate is known not to cover a name. Some issuers add the common name to it.
func (c certificateRequest) lacks(name string) error {
	if c.Metadata.Name == "" || !podspec.Literal(name) {
		return nil
	}
	leaf := x509.Certificate{DNSNames: append([]string{c.Spec.CommonName}, c.Spec.DNSNames...)}
	for _, pattern := range leaf.DNSNames {
		if !podspec.Literal(pattern) { // a GitOps tool fills it in
			return nil
		}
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
