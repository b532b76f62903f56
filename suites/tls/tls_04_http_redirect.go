package tls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

var tls04 = conformance.Check{
	ID: "TLS-04", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods, Needs: conformance.NeedEntrance,
	Title:     "plain HTTP to the ingress never reaches Vault",
	Profiles:  conformance.ProfileSmoke,
	Uses:      conformance.PrivilegedPods,
	Assertion: "plain HTTP is redirected to HTTPS, and a token sent in plaintext never reaches a Vault pod",
	Source:    "Traefik, kubernetesIngressNGINX provider: a passthrough Ingress creates no HTTP router; ingress-nginx, annotations, server-side HTTPS enforcement",
	Observe: "checks the routes of plain HTTP listeners; sends GET and PUT with a fake token to the HTTP port of every ingress controller pod while capturing packets on each Vault pod's interface; " +
		"as a control, the capture must see TLS handshakes sent through the same ingress, or requests if Vault has no TLS; " +
		"if admission refuses pods on the host network, checks only the responses and warns",
	Timeout:  2*captureStart + 2*captureDelay + time.Minute,
	Duration: 23 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Plain HTTP is forwarded to Vault or is not redirected",
		Impact:  "A client configured with an http:// address sends its token in plaintext.",
		Fix: "Clients with an http:// address can then fail, so switch them to https:// first. Redirect plain HTTP to " +
			"HTTPS at the ingress, and never forward it to Vault.",
	},
}

var plainRoute = conformance.Cause{ID: "ingress-forwards-http", Legacy: true}

var _ = conformance.Assert(tls04, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("discovering the routes to Vault")
	discovered := conformance.Observe(routesTo(ctx, r))
	g.Expect(discovered.Plain).To(conformance.Matcher(noPlainRoute))
	routes := conformance.Observe(classifyRoutes(r, dialable(ctx, discovered, r.Target.Ingress)))

	r.By("starting a packet capture at the Vault pods")
	canary := canaryToken(r.Rand)
	visible := capturable(r, routes.open)
	var watched *capture
	var captureErr error
	if len(visible) > 0 {
		watched, captureErr = startCapture(ctx, r, visible, canary)
		if captureErr == nil {
			captureErr = watched.verifyCapture(ctx, visible)
		}
	}

	r.By("sending a fake token over plain HTTP")
	// The responses are evaluated even if the capture failed.
	responses, err := allRedirect(ctx, r, routes.open, canary)
	r.Measure("plain_requests_total", float64(responses))
	if err != nil {
		return err
	}
	if len(visible) == 0 || errors.Is(captureErr, errHostAccessRefused) {
		r.PassesAs("the ingress redirects or refuses plain HTTP")
		if captureErr != nil {
			r.NotTested("only the responses to plain HTTP were checked, without a packet capture, because %v", captureErr)
		}
		return r.ObservationError(routes.all())
	}
	if captureErr != nil {
		return r.Inconclusive("plain HTTP is redirected, but cannot verify that a plaintext token does not reach a Vault pod: %w", captureErr)
	}

	r.By("searching the captured packets for the token")
	// If the capture sees traffic sent after the token on the same routes, it would also have seen the token.
	conformance.Prepare(watched.verifyCapture(ctx, visible))
	seen := conformance.Observe(watched.counts(ctx))
	r.Measure("captured_packets_total", float64(packets(seen)))
	g.Expect(seen).To(containNoToken())
	return r.ObservationError(routes.all())
})

var _ = conformance.Lint(tls04, conformance.Static{Body: staticPlainRoutes, Remaining: "the response of the ingress to plain HTTP"})

func staticPlainRoutes(ctx context.Context, r *conformance.Case) error {
	discovered := conformance.Observe(ingress.ToAnyPod(ctx, r.Target))
	failure, cause := noPlainRoute(discovered.Plain), plainRoute
	cause.Legacy = false
	for _, p := range discovered.Proxies {
		if p.Plain {
			failure = errors.Join(failure, cause.Errorf(p.Object, "%s serves Vault over plain HTTP, so tokens cross the network unencrypted", p.Object))
		}
	}
	switch {
	case failure != nil || len(discovered.Doors) > 0:
		return failure
	case r.Target.LiveTemplate() != nil:
		return r.NotApplicable("no Ingress, Gateway route or OpenShift Route points to Vault")
	}
	return r.Skip(noRoutes)
}

// capturable returns the routes whose traffic a packet capture at the Vault pods can identify, and warns of the others.
func capturable(r *conformance.Case, routes []ingress.Route) (visible []ingress.Route) {
	for _, d := range routes {
		if d.Passthrough || r.Target.Plaintext {
			visible = append(visible, d)
		} else {
			r.NotTested("%s re-encrypts requests, so only its responses to plain HTTP were checked, without a packet capture", d.Object)
		}
	}
	return visible
}

// noPlainRoute verifies that no route is configured to forward plain HTTP, regardless of its controller.
func noPlainRoute(plain []ingress.Route) error {
	var errs []error
	for _, d := range plain {
		errs = append(errs, onRoute(plainRoute, d).Errorf(d.Object, "%s (host %q) routes plain HTTP to Vault, so tokens cross the network unencrypted; replace the route with a redirect to HTTPS", d.Object, d.Host))
	}
	return errors.Join(errs...)
}

// allRedirect verifies that every route redirects plain HTTP. It returns the number of responses.
func allRedirect(ctx context.Context, r *conformance.Case, routes []ingress.Route, canary string) (int, error) {
	responses := 0
	for _, d := range routes {
		for _, e := range d.Entries {
			if e.DialHTTP == nil {
				continue
			}
			for _, method := range []string{http.MethodGet, http.MethodPut} {
				got, err := sendPlain(ctx, e.DialHTTP, method, d.Name(), canary)
				if errors.Is(err, ingress.ErrNotDialed) { // its DNS record has changed since it was verified
					return responses, r.ObservationError(fmt.Errorf("%s was not checked: %w", through(d, e), err))
				}
				// A firewall may drop connections to a public address, but a port-forward bypasses it.
				if len(d.Pods) > 0 && isUnreachable(err) && !isRefused(err) {
					return responses, r.ObservationError(fmt.Errorf("sending plain HTTP to %s: %w", through(d, e), err))
				}
				if err != nil {
					r.Note("%s does not accept plain HTTP: %v", through(d, e), err)
					continue
				}
				responses++
				if err := r.Intercept(ctx, func(g Gomega) { g.Expect(got).To(redirectToHTTPS(method, d.Name())) }); err != nil {
					return responses, plainRoute.Errorf(d.Object, "%s: %w%s", through(d, e), err, howToRedirect(d))
				}
			}
		}
	}
	return responses, nil
}

// howToRedirect returns a hint for an error message if the route's own object controls the redirect.
func howToRedirect(d ingress.Route) string {
	if strings.HasPrefix(d.Object, "Route ") {
		return "; set spec.tls.insecureEdgeTerminationPolicy of the Route to Redirect"
	}
	return ""
}

// canaryToken returns a fake token that is safe to expose.
func canaryToken(random *rand.Rand) string {
	return fmt.Sprintf("vaultproof-canary-%016x%016x", random.Uint64(), random.Uint64())
}

// sendPlain sends a plaintext request with a token. An error means that there was no response.
func sendPlain(ctx context.Context, to dial, method, host, token string) (response, error) {
	body := `{"a":"` + token + `"}`
	request := fmt.Sprintf("%s /v1/cubbyhole/vaultproof HTTP/1.1\r\nHost: %s\r\nX-Vault-Token: %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", method, host, token, len(body), body)
	got, err := overTCP(ctx, to, func(conn net.Conn) (response, error) { return roundTrip(conn, request) })
	if err == nil && got.status == 0 {
		err = errors.New("the connection was closed without a response")
	}
	return got, err
}

// redirectToHTTPS succeeds if the response redirects to HTTPS on the same host.
func redirectToHTTPS(method, host string) OmegaMatcher {
	return conformance.Matcher(func(got response) error {
		if got.ofVault() {
			return fmt.Errorf("Vault itself responded to a plaintext %s with status %d: the token crossed the network unencrypted", method, got.status)
		}
		if got.status/100 != 3 { // any redirect: OpenShift's router sends only 302, and Vault clients do not cache a 301
			return fmt.Errorf("a plaintext %s returned status %d, expected a redirect to HTTPS", method, got.status)
		}
		location := got.header.Get("Location")
		to, err := url.Parse(location)
		if err != nil || to.Scheme != "https" || to.Hostname() != host || to.Port() != "" && to.Port() != "443" {
			return fmt.Errorf("a plaintext %s was redirected to %q, expected https://%s on the default port", method, location, host)
		}
		return nil
	})
}

// containNoToken succeeds if the token was not captured at any pod.
func containNoToken() OmegaMatcher {
	return conformance.Matcher(func(seen map[string]captured) error {
		for _, pod := range slices.Sorted(maps.Keys(seen)) {
			if n := seen[pod].Found[findToken]; n > 0 {
				return fmt.Errorf("a token sent in plaintext to the ingress was captured %d times at Vault pod %s (interface %q); the ingress must redirect the request without forwarding it", n, pod, seen[pod].Interface)
			}
		}
		return nil
	})
}

func packets(seen map[string]captured) (total int64) {
	for _, c := range seen {
		total += c.Packets
	}
	return total
}

// sendControlTraffic sends the name of each route to Vault through each of its entries. The handshake carries the name, but does not
// reach a Vault without TLS, which therefore also gets a request.
func sendControlTraffic(ctx context.Context, routes []ingress.Route, plaintext bool) error {
	for _, d := range routes {
		request := func(conn *tls.Conn) (err error) {
			if plaintext { // the name is also in the query, because an ingress may rewrite Host
				_, err = roundTrip(conn, fmt.Sprintf("GET /v1/sys/health?host=%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", url.QueryEscape(d.Name()), d.Name()))
			}
			return err
		}
		for _, e := range d.Entries {
			if _, err := handshake(ctx, e.DialTLS, unverified(d.Name()), request); err != nil {
				return fmt.Errorf("TLS handshake through %s: %w", through(d, e), err)
			}
		}
	}
	return nil
}
