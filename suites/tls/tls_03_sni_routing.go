package tls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var tls03 = conformance.Check{
	ID: "TLS-03", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedEntrance,
	Assertion: "a shared ingress exposes neither Vault's certificate nor its API unless the TLS server name (SNI) is Vault's public host",
	Source:    "Traefik, kubernetesIngressNGINX provider: a connection that matches no passthrough router falls through to the HTTP routers",
	Observe:   "performs TLS handshakes with no server name and with other names through every ingress controller pod; after each successful handshake, sends a request for Vault's public host",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault is exposed to clients that do not know its hostname",
		Impact:  "Anyone who scans the ingress address can discover Vault.",
		Fix:     "Route to Vault by server name (SNI) only, and use a different default backend.",
	},
}

var _ = conformance.It(tls03, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	doors, err := doorsToDial(ctx, r)
	if err != nil {
		return err
	}
	own, err := certificateOf(ctx, r.Target) // nil without TLS; responses are still checked
	if err != nil {
		return r.ObservationError(err)
	}
	refused := 0
	for _, d := range doors.open {
		if all, err := passesAll(ctx, d, own); err != nil {
			return r.ObservationError(err)
		} else if all {
			r.Note("%s passes TLS through for any server name, so it is a load balancer dedicated to Vault", d.Object)
			continue
		}
		if err := hasHost(d); err != nil {
			return err
		}
		for _, e := range d.Entries {
			for _, name := range unroutedNames(d, doors.open, r.Target) {
				seen, err := requestWithSNI(ctx, e.DialTLS, name, d.Name())
				if isUnreachable(err) {
					return r.ObservationError(err)
				}
				if seen.leaf == nil {
					refused++
				}
				if err := vaultNotExposed(name, seen, own); err != nil {
					return fmt.Errorf("%s: %w", through(d, e), err)
				}
			}
		}
	}
	r.Measure("refused_handshakes_total", float64(refused))
	return r.ObservationError(doors.all())
})

func hasHost(d ingress.Door) error {
	if d.Host == "" {
		return fmt.Errorf("%s routes to Vault for any server name; restrict it to Vault's public host", d.Object)
	}
	return nil
}

// unroutedNames returns server names that must not reach Vault, because no route serves them.
func unroutedNames(d ingress.Door, all []ingress.Door, t *target.Target) []string {
	names := []string{"", "unknown.invalid", "x." + d.Name(), "localhost", t.ServerName}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(all, func(other ingress.Door) bool { return other.Serves(name) })
	})
}

// shown is the result of a handshake with some server name, followed by a request for Vault's host.
type shown struct {
	leaf     *x509.Certificate // nil if the handshake was rejected
	response response
}

// requestWithSNI performs a handshake with the given server name and sends a request for host. It returns an error only
// if the connection fails; a rejected handshake gives an empty result.
func requestWithSNI(ctx context.Context, to dial, name, host string) (shown, error) {
	var seen shown
	_, err := handshake(ctx, to, unverified(name), func(conn *tls.Conn) error {
		seen.leaf = conn.ConnectionState().PeerCertificates[0]
		var err error
		seen.response, err = roundTrip(conn, "GET /v1/sys/health HTTP/1.1\r\nHost: "+host+"\r\nConnection: close\r\n\r\n")
		return err
	})
	if isUnreachable(err) {
		return seen, err
	}
	return seen, nil
}

// vaultNotExposed verifies that neither Vault's certificate nor its API was exposed.
func vaultNotExposed(name string, seen shown, own *x509.Certificate) error {
	switch {
	case seen.leaf == nil:
		return nil
	case seen.leaf.Equal(own):
		return fmt.Errorf("a handshake for %q returns Vault's own certificate %s, which should be served only for Vault's public host", name, fingerprint(own))
	case seen.response.ofVault():
		return fmt.Errorf("after a handshake for %q, a request for Vault's host reached Vault (status %d); Vault must not be reachable behind a different certificate (%s for %q)",
			name, seen.response.status, fingerprint(seen.leaf), seen.leaf.Subject.CommonName)
	}
	return nil
}
