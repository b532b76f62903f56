package ingress

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// ShowsVault returns an error unless every entry presents a certificate that the CA signed for the route's host.
func (d Route) ShowsVault(ctx context.Context, ca []byte) error {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return errors.New("Vault's CA bundle contains no PEM certificate")
	}
	if len(d.Entries) == 0 {
		return errors.New("no ingress controller pod serves the route")
	}
	for _, entry := range d.Entries {
		if err := entry.handshake(ctx, &tls.Config{ServerName: d.Host, RootCAs: roots, MinVersion: tls.VersionTLS12}); err != nil {
			return fmt.Errorf("TLS handshake with %s for host %s: %w", entry.Name, d.Host, err)
		}
	}
	return nil
}

func (e Entry) handshake(ctx context.Context, config *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := e.DialTLS(ctx)
	if err != nil {
		return err
	}
	defer raw.Close()
	return tls.Client(raw, config).HandshakeContext(ctx)
}
