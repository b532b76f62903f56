package tls

import (
	"crypto/x509"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// lifetimeMetric is the metric that the shipped alert uses.
	lifetimeMetric = "vaultproof_certificate_ttl_seconds"
	// warning is how long before expiry that alert fires. It gives operators a week to fix the renewal.
	warning = 168 * time.Hour
	// clockSlack is the allowed difference between the metric and the certificate, for scrape delay and clock skew.
	clockSlack = 5 * time.Minute
)

var tls11 = conformance.Check{
	ID: "TLS-11", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "certificates are renewed, and their expiry is exported",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "every pod's certificate has at least 168 h or a third of its lifetime left, and the sidecar exports that time for the expiry alert",
	Source:    "vault-operator, TLSExpiryThreshold",
	Observe:   "reads notAfter of every pod's certificate, and compares it with the sidecar's metric " + lifetimeMetric + ", which the alert VaultCertificateExpiring uses",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "No alert fires before the certificate expires",
		Impact:  "When the certificate expires, all clients fail at the same time.",
		Fix:     "Alert one week before expiry. The rule is in deploy/monitoring.",
	},
}

var _ = conformance.Assert(tls11, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	g.Expect(r.Target.Plaintext).To(BeFalse(), r.Skip("Vault serves plain HTTP, so it has no certificate that could expire"))

	r.By("reading each pod's certificate")
	leaves := map[string]*x509.Certificate{}
	least := time.Duration(math.MaxInt64)
	for _, pod := range conformance.Observe(r.Target.Pods(ctx)) {
		leaf, err := leafOf(ctx, toPod(r.Target, pod.Name, r.Target.Port()), r.Target.ServerName)
		if err != nil {
			return r.ObservationError(fmt.Errorf("TLS handshake with pod %s: %w", pod.Name, err))
		}
		g.Expect(leaf).To(beRenewedInTime(pod.Name, time.Now()))
		leaves[pod.Name] = leaf
		least = min(least, time.Until(leaf.NotAfter))
	}
	g.Expect(leaves).NotTo(BeEmpty(), conformance.Because("no Vault pods found"))
	r.Measure("shortest_hours", math.Round(least.Hours()))
	g.Expect(r.Target.SidecarContainer).NotTo(BeEmpty(), r.Skip("the pods have no sidecar that exports the metrics used by vaultproof's alert rules, and other alert rules cannot be checked"))

	r.By("comparing each sidecar's metric with the certificate")
	port := conformance.Observe(r.Target.SidecarPort(ctx))
	for name, leaf := range leaves {
		metrics := string(conformance.Observe(sidecar.Get(ctx, r.Target, name, port, "/metrics")))
		g.Expect(metrics).To(reportLifetime(name, leaf, time.Now()))
	}
	return nil
})

// beRenewedInTime succeeds if a certificate has at least a week left, or a third of its lifetime if that is shorter.
func beRenewedInTime(pod string, now time.Time) OmegaMatcher {
	return conformance.Matcher(func(leaf *x509.Certificate) error {
		due := min(warning, leaf.NotAfter.Sub(leaf.NotBefore)/3)
		if left := leaf.NotAfter.Sub(now); left < due {
			return fmt.Errorf("the certificate %s of pod %s expires at %s, in %s: its renewal is overdue", fingerprint(leaf), pod, leaf.NotAfter.UTC().Format(time.RFC3339), left.Round(time.Minute))
		}
		return nil
	})
}

// reportLifetime succeeds if the metrics report the remaining lifetime of this certificate.
func reportLifetime(pod string, leaf *x509.Certificate, now time.Time) OmegaMatcher {
	return conformance.Matcher(func(metrics string) error {
		value, exported := sample(metrics, lifetimeMetric)
		if !exported {
			return fmt.Errorf("the sidecar of pod %s does not export %s, which the certificate expiry alert uses, so the alert can never fire", pod, lifetimeMetric)
		}
		left, reported := leaf.NotAfter.Sub(now), time.Duration(value*float64(time.Second))
		if (reported - left).Abs() > clockSlack {
			return fmt.Errorf("the certificate that pod %s serves expires in %s, but %s reports %s: the alert is not monitoring this certificate",
				pod, left.Round(time.Second), lifetimeMetric, reported.Round(time.Second))
		}
		return nil
	})
}

// sample reads a metric's value from the Prometheus text format.
func sample(metrics, name string) (float64, bool) {
	for line := range strings.Lines(metrics) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != name && !strings.HasPrefix(fields[0], name+"{") {
			continue
		}
		if value, err := strconv.ParseFloat(fields[len(fields)-1], 64); err == nil {
			return value, true
		}
	}
	return 0, false
}
