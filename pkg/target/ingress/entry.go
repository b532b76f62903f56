package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/target/internal/dialguard"
)

// ErrNotDialed means that this machine must not connect to an address that was read from the cluster.
var ErrNotDialed = dialguard.ErrRefused

// addressEntry returns an entry that this machine dials directly. A port of 0 means 443.
func addressEntry(host string, secure int, dial func(context.Context, string) (net.Conn, error)) Entry {
	to := func(port int) func(context.Context) (net.Conn, error) {
		return func(ctx context.Context) (net.Conn, error) {
			return dial(ctx, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	return Entry{Name: "address " + host, DialTLS: to(cmp.Or(secure, 443)), DialHTTP: to(80)}
}

// dialDirectly is only for addresses that the user specified.
func dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
}

// discoveredEntry is an address from an object in the cluster.
func (f *finder) discoveredEntry(host string, secure int) Entry {
	entry := addressEntry(host, secure, f.guard.Dial)
	entry.verify = func(ctx context.Context) error {
		_, err := f.guard.Resolve(ctx, host)
		return err
	}
	return entry
}

// Dialable returns the routes without the entries whose dial would fail with [ErrNotDialed], and records the reasons in
// NotDialed. It is separate from Find because it looks up host names, which only a caller that connects needs.
func Dialable(ctx context.Context, routes []Route) []Route {
	routes = slices.Clone(routes)
	for i := range routes {
		d := &routes[i]
		d.Entries = slices.DeleteFunc(slices.Clone(d.Entries), func(e Entry) bool {
			if e.verify == nil {
				return false
			}
			err := e.verify(ctx)
			if !errors.Is(err, ErrNotDialed) { // the dial reports a failed lookup
				return false
			}
			d.NotDialed = append(d.NotDialed, err)
			return true
		})
	}
	return routes
}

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
