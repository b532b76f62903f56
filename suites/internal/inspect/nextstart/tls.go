package nextstart

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// tlsSettings are the names of the settings for a certificate, its key and a CA in one kind of block.
type tlsSettings struct{ cert, key, ca string }

var (
	listenerTLS = tlsSettings{"tls_cert_file", "tls_key_file", "tls_client_ca_file"}
	joinTLS     = tlsSettings{"leader_client_cert_file", "leader_client_key_file", "leader_ca_cert_file"}
	transitTLS  = tlsSettings{"tls_client_cert", "tls_client_key", "tls_ca_cert"}
)

const tlsFiles, pemStart = "the TLS files", "-----BEGIN "

// checkTLS loads the TLS files that Vault loads at startup.
func (s *Start) checkTLS(r *Report, next stanzas, now time.Time) {
	if next.incomplete != nil {
		r.skip(TLS, tlsFiles, next.incomplete)
	}
	for _, l := range vaulthcl.TCPListeners(next.Listeners) {
		if l.Plaintext || !podspec.Literal(l.Attributes["tls_disable"]) {
			continue
		}
		if leaf, f := s.checkPair(r, l.Attributes, listenerTLS); leaf != nil {
			checkValidity(r, f, leaf, now)
		}
		if l.Enabled("tls_require_and_verify_client_cert") { // otherwise Vault does not read the file
			s.checkCA(r, l.Attributes, listenerTLS)
		}
	}
	for _, join := range vaulthcl.RetryJoins(next.Storage...) {
		s.checkPair(r, join.Attributes, joinTLS)
		s.checkCA(r, join.Attributes, joinTLS)
	}
	if transit, ok := next.Seals.OfType("transit").Last(); ok {
		s.checkPair(r, transit.Attributes, transitTLS)
		s.checkCA(r, transit.Attributes, transitTLS)
	}
}

// load returns the file that a setting names, and reports it if it is missing or cannot be read.
func (s *Start) load(r *Report, b vaulthcl.Attributes, setting string) (podspec.File, bool) {
	if b[setting] == "" {
		return podspec.File{}, false
	}
	if strings.Contains(b[setting], pemStart) {
		r.failFor(invalidValue.Of(setting), TLS, "Vault's configuration", "%s has PEM text, but must be the path of a file", setting)
		return podspec.File{}, false
	}
	f, err := s.FileAt(b[setting])
	if errors.Is(err, podspec.ErrNoFile) {
		r.failMissingFile(TLS, f.Source, b[setting], setting)
	} else if err != nil {
		r.skip(TLS, tlsFiles, err)
	}
	return f, err == nil
}

// checkPair verifies that a certificate and its key match. It returns the certificate if that can be parsed.
func (s *Start) checkPair(r *Report, b vaulthcl.Attributes, names tlsSettings) (*x509.Certificate, podspec.File) {
	cert, hasCert := s.load(r, b, names.cert)
	key, hasKey := s.load(r, b, names.key)
	if !hasCert {
		return nil, cert
	}
	leaf := firstCertificate(cert.Data)
	switch {
	case leaf == nil:
		r.failTLSFile("invalid-certificate", cert, "is not a valid PEM certificate")
	case !hasKey:
	case bytes.Contains(key.Data, []byte("Proc-Type: 4,ENCRYPTED")): // Vault prompts for the passphrase
		r.skip(TLS, tlsFiles, fmt.Errorf("%s is encrypted", key.Name()))
	default:
		// The library's error is not shown, because it may quote parts of the file.
		if _, err := tls.X509KeyPair(cert.Data, key.Data); err != nil && strings.Contains(err.Error(), "does not match") {
			r.failTLSFile("key-mismatch", key, "the private key does not match the certificate in %s", cert.Name())
		} else if err != nil {
			r.failTLSFile("invalid-private-key", key, "is not a valid PEM private key")
		}
	}
	return leaf, cert
}

// firstCertificate returns the leaf of a chain, or nil if it has no valid certificate.
func firstCertificate(chain []byte) *x509.Certificate {
	if all := parseChain(chain); len(all) > 0 {
		return all[0]
	}
	return nil
}

func (s *Start) checkCA(r *Report, b vaulthcl.Attributes, names tlsSettings) {
	if ca, has := s.load(r, b, names.ca); has && !x509.NewCertPool().AppendCertsFromPEM(ca.Data) {
		r.failTLSFile("invalid-ca/"+names.ca, ca, "contains no valid PEM certificate, which %s requires", names.ca)
	}
}

// clockSkew is how far the issuer's clock may be ahead of ours.
const clockSkew = 5 * time.Minute

// checkValidity reports a certificate that Vault would load but its clients would reject.
func checkValidity(r *Report, f podspec.File, leaf *x509.Certificate, now time.Time) {
	switch {
	case now.After(leaf.NotAfter):
		r.failTLSFile("certificate-expired", f, "the certificate expired on %s, so clients would reject a restarted pod", leaf.NotAfter.UTC().Format(time.RFC3339))
	case now.Add(clockSkew).Before(leaf.NotBefore):
		r.failTLSFile("certificate-not-yet-valid", f, "the certificate is not valid until %s, so clients would reject a restarted pod", leaf.NotBefore.UTC().Format(time.RFC3339))
	}
}

// failTLSFile is like fail. Each file is accepted separately.
func (r *Report) failTLSFile(cause string, f podspec.File, format string, args ...any) {
	r.failWith(cause, f.Path, TLS, f.Name(), format, args...)
}
