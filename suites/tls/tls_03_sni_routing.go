package tls

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

var tls03 = conformance.Check{
	ID: "TLS-03", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedEntrance,
	Title:     "the ingress exposes Vault only under its host name",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "a shared ingress exposes neither Vault's certificate nor its API unless the TLS server name (SNI) is Vault's public host",
	Source:    "Traefik, kubernetesIngressNGINX provider: a connection that matches no passthrough router falls through to the HTTP routers",
	Observe:   "performs TLS handshakes with no server name and with other names through every ingress controller pod; after each successful handshake, sends a request for Vault's public host",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault is exposed to clients that do not know its hostname",
		Impact:  "Anyone who scans the ingress address can discover Vault.",
		Fix: "Clients that connect by IP address or by another name then no longer reach Vault. Route to Vault by " +
			"server name (SNI) only, and use a different default backend.",
	},
}

var anyServerName = conformance.Cause{ID: "ingress-for-any-host", Legacy: true}

var _ = conformance.Assert(tls03, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("discovering the routes to Vault")
	routes := conformance.Observe(routesToDial(ctx, r))
	if r.InSandbox() {
		return onlyHosts(r, routes.open)
	}
	own := conformance.Observe(certificateOf(ctx, r.Target)) // nil without TLS; responses are still checked

	r.By("connecting through each route with other server names")
	refused, dedicated := 0, 0
	for _, d := range routes.open {
		if conformance.Observe(passesAll(ctx, d, own)) {
			r.Omit("%s, a load balancer dedicated to Vault that accepts any server name", d.Object)
			dedicated++
			continue
		}
		if r.Proven(hasHost(d)) != nil {
			continue // the check fails, and reports the other routes too
		}
		for _, e := range d.Entries {
			for _, name := range unroutedNames(d, routes.open, r.Target) {
				seen := conformance.Observe(requestWithSNI(ctx, e.DialTLS, name, d.Name()))
				if seen.leaf == nil {
					refused++
				}
				g.Expect(seen).To(hideVault(through(d, e), name, own))
			}
		}
	}
	r.Measure("refused_handshakes_total", float64(refused))
	conformance.Prepare(routes.all())
	if dedicated == len(routes.open) {
		return r.NotApplicable("Vault shares no ingress with other hosts: its load balancers accept any server name")
	}
	return nil
})

var _ = conformance.Lint(tls03, conformance.Static{
	Body:      ofIngresses(func(_ *conformance.Case, d ingress.Route) error { return hasHost(d) }),
	Remaining: "the responses of the ingress to other server names", Settings: []string{"rules", "defaultBackend"},
})

// onlyHosts evaluates the routes of a sandbox. Its Traefik ignores the server name, whatever the user's controller does.
func onlyHosts(r *conformance.Case, routes []ingress.Route) error {
	var failures []error
	for _, d := range routes {
		failures = append(failures, hasHost(d))
	}
	const why = "a substitute serves the Ingress here, so only your cluster can show how your controller treats other server names"
	r.NotTested(why)
	return cmp.Or(errors.Join(failures...), r.NotApplicable(why))
}

func hasHost(d ingress.Route) error {
	if d.Host == "" {
		return anyServerName.Errorf(d.Object, "%s routes to Vault for any server name; restrict it to Vault's public host", d.Object)
	}
	return nil
}

// unroutedNames returns server names that must not reach Vault, because no route serves them.
func unroutedNames(d ingress.Route, all []ingress.Route, t *target.Target) []string {
	names := []string{"", "unknown.invalid", "x." + d.Name(), "localhost", t.ServerName}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(all, func(other ingress.Route) bool { return other.Serves(name) })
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

// hideVault succeeds if neither Vault's certificate nor its API was exposed.
func hideVault(route, name string, own *x509.Certificate) OmegaMatcher {
	return conformance.Matcher(func(seen shown) error {
		switch {
		case seen.leaf == nil:
			return nil
		case seen.leaf.Equal(own):
			return fmt.Errorf("%s: a handshake for %q returns Vault's own certificate %s, which should be served only for Vault's public host", route, name, fingerprint(own))
		case seen.response.ofVault():
			return fmt.Errorf("%s: after a handshake for %q, a request for Vault's host reached Vault (status %d); Vault must not be reachable behind a different certificate (%s for %q)",
				route, name, seen.response.status, fingerprint(seen.leaf), seen.leaf.Subject.CommonName)
		}
		return nil
	})
}
