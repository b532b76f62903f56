package podtls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// Trust returns the configuration of a client of a Vault pod. A server's own certificate in the bundle is pinned: it is
// accepted whatever its issuer and names are, because Vault loads a certificate without verifying them.
func Trust(bundle []byte, serverName string) (*tls.Config, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(bundle) {
		return nil, errors.New("the file has no PEM certificate")
	}
	config := &tls.Config{RootCAs: roots, ServerName: serverName, MinVersion: tls.VersionTLS12}
	pinned := slices.DeleteFunc(issuer.Certificates(bundle), func(c *x509.Certificate) bool { return c.IsCA })
	if len(pinned) == 0 {
		return config, nil
	}
	config.InsecureSkipVerify = true // VerifyConnection replaces the built-in verification
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates // crypto/tls rejects a server without a certificate
		if slices.ContainsFunc(pinned, chain[0].Equal) {
			return nil
		}
		options := x509.VerifyOptions{DNSName: serverName, Roots: roots, Intermediates: x509.NewCertPool()}
		for _, intermediate := range chain[1:] {
			options.Intermediates.AddCert(intermediate)
		}
		_, err := chain[0].Verify(options)
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return nil
	}
	return config, nil
}
