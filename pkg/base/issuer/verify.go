package issuer

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Verify returns an error unless pair can serve names until at: the key must match, the certificate must chain to
// the root, and it must be unexpired and cover every name. A wildcard name is tested with a sample label.
func Verify(pair Keypair, names []string, at time.Time) error {
	loaded, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return fmt.Errorf("reading the certificate and its key: %w", err)
	}
	leaf := loaded.Leaf
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pair.CA) {
		return errors.New("ca.crt contains no certificate")
	}
	if at.After(leaf.NotAfter) {
		return fmt.Errorf("the certificate is only valid until %s", leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	chain := x509.NewCertPool() // an organization's issuer is usually an intermediate CA
	chain.AppendCertsFromPEM(pair.Cert)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: chain, CurrentTime: at}); err != nil {
		return fmt.Errorf("the certificate does not verify against ca.crt: %w", err)
	}
	for _, name := range names {
		if err := leaf.VerifyHostname(strings.Replace(name, "*", "any", 1)); err != nil {
			return fmt.Errorf("the certificate is not valid for %s: %w", name, err)
		}
	}
	return nil
}

// Bundle joins the certificates of several PEM bundles in order. It keeps the first one of each CA, and leaves out those
// that have expired at the given time. Clients that trust the bundle accept servers on both sides of a rotation.
func Bundle(at time.Time, bundles ...[]byte) []byte {
	var joined []byte
	seen := map[string]bool{}
	for _, bundle := range bundles {
		for _, cert := range Certificates(bundle) {
			if at.After(cert.NotAfter) || seen[identity(cert)] {
				continue
			}
			seen[identity(cert)] = true
			joined = append(joined, encode("CERTIFICATE", cert.Raw)...)
		}
	}
	return joined
}

// LastExpiry returns when the last certificate of a PEM bundle expires, or the zero time if it has none.
func LastExpiry(bundle []byte) (last time.Time) {
	for _, cert := range Certificates(bundle) {
		if cert.NotAfter.After(last) {
			last = cert.NotAfter
		}
	}
	return last
}

// identity is the same for all certificates of one CA.
func identity(cert *x509.Certificate) string {
	return string(cert.RawSubject) + string(cert.RawSubjectPublicKeyInfo)
}

// Certificates parses a PEM bundle and skips anything that is not a certificate.
func Certificates(bundle []byte) []*x509.Certificate {
	var all []*x509.Certificate
	for {
		var block *pem.Block
		block, bundle = pem.Decode(bundle)
		if block == nil {
			return all
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			all = append(all, cert)
		}
	}
}
