package tls

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

var tls01 = conformance.Check{
	ID: "TLS-01", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedEntrance,
	Title:     "the ingress passes TLS through to Vault",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "TLS is passed through the ingress: clients see the certificate that the active pod serves",
	Source:    "HashiCorp Vault on Kubernetes reference, \"load balancers should not terminate TLS\"; hashicorp/vault#17002",
	Observe:   "performs a TLS handshake for the public host through every controller pod of each Ingress, TLSRoute, HTTPRoute and OpenShift Route, and one directly with the active pod; compares the SHA-256 fingerprints of the certificates",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "TLS is terminated before it reaches Vault",
		Impact:  "Anyone with access to the proxy can read every token and secret.",
		Fix: "Clients then see Vault's own certificate, and reject it unless they trust its CA and it covers the " +
			"public host. The ingress can also no longer apply HTTP rules, such as authentication. Prepare both, and " +
			"then configure the ingress to pass TLS through to the Vault pods.",
		Example: "nginx.ingress.kubernetes.io/ssl-passthrough: \"true\"   # the controller needs --enable-ssl-passthrough\n",
	},
}

var tlsTerminated = conformance.Cause{ID: "ingress-terminates-tls", Legacy: true}

var _ = conformance.Assert(tls01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("discovering the routes to Vault")
	routes := conformance.Observe(routesToDial(ctx, r))
	if err := blockedByPlaintext(r.Target, "TLS through the ingress is terminated before it reaches Vault"); err != nil {
		if r.Traits.Mesh != "" { // TLS-05 then evaluates the mesh, so this is a separate finding
			var errs []error
			for _, d := range routes.open {
				errs = append(errs, onRoute(tlsTerminated, d).Errorf(d.Object, "%s: %v", d.Object, err))
			}
			return cmp.Or(errors.Join(errs...), errors.New(err.Error()))
		}
		return err
	}

	r.By("comparing the certificate of each route with the active pod's")
	active := conformance.Observe(r.Target.Active(ctx))
	vault := toPod(r.Target, active.Pod.Name, r.Target.Port())
	entries := 0
	var terminated []error
	for _, d := range routes.open {
		for _, e := range d.Entries {
			certificates, err := readCertificates(ctx, d, e, vault)
			if isUnreachable(err) {
				return r.ObservationError(err)
			}
			if err != nil {
				return errors.Join(append(terminated, err)...)
			}
			terminated = append(terminated, r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(certificates).To(bePassedThrough(d, e)) })))
			entries++
		}
	}
	r.Measure("entries_total", float64(entries))
	return cmp.Or(errors.Join(terminated...), r.ObservationError(routes.all()))
})

var _ = conformance.Lint(tls01, conformance.Static{
	Body: staticTermination, Remaining: "the certificate that the ingress presents", Settings: []string{"termination", "annotations"},
})

// staticTermination also evaluates the load balancers and the proxies that a run could not connect to.
func staticTermination(ctx context.Context, r *conformance.Case) error {
	discovered := conformance.Observe(ingress.ToAnyPod(ctx, r.Target))
	var errs []error
	for _, p := range discovered.Proxies {
		if p.Terminates && (!r.Target.Plaintext || r.Traits.Mesh != "") { // otherwise TLS-05 reports it
			cause := tlsTerminated
			cause.Legacy = false
			errs = append(errs, cause.Errorf(p.Object, "%s does not pass TLS through to Vault, so the proxy can read every token and secret", p.Object))
		}
	}
	for _, d := range discovered.Doors {
		errs = append(errs, staticPassthrough(r, d))
	}
	if len(errs)+len(discovered.Plain) == 0 {
		return r.Skip(noRoutes)
	}
	return errors.Join(errs...)
}

func staticPassthrough(r *conformance.Case, d ingress.Route) error {
	if err := blockedByPlaintext(r.Target, "TLS through the ingress is terminated before it reaches Vault"); err != nil && r.Traits.Mesh == "" {
		return err
	}
	if r.Target.Plaintext || !d.Passthrough {
		return onRoute(tlsTerminated, d).Errorf(d.Object, "%s (host %q) does not pass TLS through to Vault, so the proxy can read every token and secret", d.Object, d.Host)
	}
	return nil
}

// certificatePair is the certificate that a route presents, and the one that the active pod serves.
type certificatePair struct{ route, pod *x509.Certificate }

// readCertificates retries once if the certificates differ, which they can do briefly during a rotation.
func readCertificates(ctx context.Context, d ingress.Route, e ingress.Entry, vault dial) (c certificatePair, err error) {
	for range 2 {
		if c.pod, err = leafOf(ctx, vault, d.Name()); err != nil {
			return c, fmt.Errorf("TLS handshake with the active pod for %q: %w", d.Name(), err)
		}
		if c.route, err = leafOf(ctx, e.DialTLS, d.Name()); err != nil {
			return c, fmt.Errorf("TLS handshake through %s: %w; expected the active pod's certificate", through(d, e), err)
		}
		if c.route.Equal(c.pod) {
			break
		}
	}
	return c, nil
}

// bePassedThrough succeeds if the two certificates are equal.
func bePassedThrough(d ingress.Route, e ingress.Entry) OmegaMatcher {
	return conformance.Matcher(func(c certificatePair) error {
		if c.route.Equal(c.pod) {
			return nil
		}
		return onRoute(tlsTerminated, d).Errorf(d.Object, "%s presents certificate %s for %q, but the active pod serves %s for %q: TLS is terminated before it reaches Vault, so the proxy can read every token and secret",
			through(d, e), fingerprint(c.route), c.route.Subject.CommonName, fingerprint(c.pod), c.pod.Subject.CommonName)
	})
}
