package tls

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
)

var tls01 = conformance.Check{
	ID: "TLS-01", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedEntrance,
	Assertion: "TLS is passed through the ingress: clients see the certificate that the active pod serves",
	Source:    "HashiCorp Vault on Kubernetes reference, \"load balancers should not terminate TLS\"; hashicorp/vault#17002",
	Observe:   "performs a TLS handshake for the public host through every controller pod of each Ingress, TLSRoute, HTTPRoute and OpenShift Route, and one directly with the active pod; compares the SHA-256 fingerprints of the certificates",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "TLS is terminated before it reaches Vault",
		Impact:  "Anyone with access to the proxy can read every token and secret.",
		Fix:     "Configure the ingress to pass TLS through to the Vault pods.",
		Example: "nginx.ingress.kubernetes.io/ssl-passthrough: \"true\"\n",
	},
}

var _ = conformance.It(tls01, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	doors, err := doorsToDial(ctx, r)
	if err != nil {
		return err
	}
	if err := blockedByPlaintext(r.Target, "TLS through the ingress is terminated before it reaches Vault"); err != nil {
		if r.Traits.Mesh != "" { // TLS-05 then evaluates the mesh, so this is a separate finding
			return errors.New(err.Error())
		}
		return err
	}
	active, err := r.Target.Active(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	vault := toPod(r.Target, active.Pod.Name, r.Target.Port())
	looked := 0
	for _, d := range doors.open {
		for _, e := range d.Entries {
			err := sameCertificate(ctx, d, e, vault)
			if isUnreachable(err) {
				return r.ObservationError(err)
			}
			if err != nil {
				return err
			}
			looked++
		}
	}
	r.Measure("entries_total", float64(looked))
	return r.ObservationError(doors.all())
})

// sameCertificate compares the certificate seen through a route with the pod's own. It retries once, because the two
// can differ briefly during a rotation.
func sameCertificate(ctx context.Context, d ingress.Door, e ingress.Entry, vault dial) error {
	var verdict error
	for range 2 {
		own, err := leafOf(ctx, vault, d.Name())
		if err != nil {
			return fmt.Errorf("TLS handshake with the active pod for %q: %w", d.Name(), err)
		}
		seen, err := leafOf(ctx, e.DialTLS, d.Name())
		if err != nil {
			return fmt.Errorf("TLS handshake through %s: %w; expected the active pod's certificate", through(d, e), err)
		}
		if verdict = passedThrough(d, e, seen, own); verdict == nil {
			return nil
		}
	}
	return verdict
}

// passedThrough verifies that the two certificates are equal.
func passedThrough(d ingress.Door, e ingress.Entry, seen, own *x509.Certificate) error {
	if seen.Equal(own) {
		return nil
	}
	return fmt.Errorf("%s presents certificate %s for %q, but the active pod serves %s for %q: TLS is terminated before it reaches Vault, so the proxy can read every token and secret",
		through(d, e), fingerprint(seen), seen.Subject.CommonName, fingerprint(own), own.Subject.CommonName)
}
