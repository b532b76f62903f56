package nextstart

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// ClientCertificate is a certificate that Vault presents to its seal or its storage. Vault loads it only at startup.
type ClientCertificate struct {
	*x509.Certificate
	// User names the setting and its stanza, and Source the key that holds the certificate.
	User, Source string
	// Changed is when that object was last modified; zero if unknown.
	Changed time.Time
}

// clientCertificateSettings has the setting and the variable for the certificate, by the type of the seal or storage.
var clientCertificateSettings = map[string]struct{ name, variable string }{
	"transit":   {"tls_client_cert", "VAULT_CLIENT_CERT"},
	"kmip":      {name: "client_cert"},
	"consul":    {"tls_cert_file", "CONSUL_CLIENT_CERT"},
	"etcd":      {name: "tls_cert_file"},
	"zookeeper": {name: "tls_cert_file"},
}

// ClientCertificates returns those that come from a Secret or ConfigMap. Its error has the failed requests.
func (s *Start) ClientCertificates() (all []ClientCertificate, failed error) {
	config, hidden := s.Config().Parse()
	failed = RequestFailure(hidden)
	for _, b := range slices.Concat(config.Seals, config.EffectiveStorage(), config.HAStorage) {
		setting, has := clientCertificateSettings[b.Type]
		name := b.Attributes[setting.name]
		if name == "" && setting.variable != "" {
			name = s.Variable(setting.variable).Value
		}
		if !has || name == "" {
			continue
		}
		f, err := s.FileAt(name)
		failed = errors.Join(failed, RequestFailure(err))
		if leaf := firstCertificate(f.Data); leaf != nil {
			all = append(all, ClientCertificate{leaf, setting.name + " of " + b.String(), f.Name(), s.Contents[f.Source].Changed})
		}
	}
	return all, failed
}

// StartedBefore returns the pods whose Vault started before the certificate was renewed, and the earliest such start.
func (c ClientCertificate) StartedBefore(pods []corev1.Pod, container string) (names string, first time.Time) {
	var all []string
	for _, pod := range pods {
		started := podspec.ContainerStart(&pod, container)
		if !started.IsZero() && (started.Before(c.NotBefore) || started.Before(c.Changed)) {
			all = append(all, pod.Name)
			if first.IsZero() || started.Before(first) {
				first = started
			}
		}
	}
	return strings.Join(all, ", "), first
}
