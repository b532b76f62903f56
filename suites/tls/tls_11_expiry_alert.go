package tls

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/alert"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const (
	// warning is how long before expiry the alert must fire. It gives operators a week to fix the renewal.
	warning = 168 * time.Hour
	// clockSlack is the allowed difference between the metric and the certificate, for scrape delay and clock skew.
	clockSlack = 5 * time.Minute
)

var tls11 = conformance.Check{
	ID: "TLS-11", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the shipped rule alerts a week before certificate expiry",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "an alert fires at least 168 h before a certificate expires",
	Source:    "vault-operator, TLSExpiryThreshold",
	Observe: "compares notAfter of every pod's certificate with the metric that the alert rule uses, and evaluates the rule on synthetic series with the Prometheus engine: " +
		"it must fire a week before expiry, but not a year before",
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

	r.By("evaluating the alert rule")
	rules := conformance.Observe(alert.Stock())
	rule, err := warns(ctx, rules)
	if err != nil {
		return err
	}

	r.By("comparing each sidecar's metric with the certificate")
	port := conformance.Observe(r.Target.SidecarPort(ctx))
	for name, leaf := range leaves {
		metrics := string(conformance.Observe(sidecar.Get(ctx, r.Target, name, port, "/metrics")))
		g.Expect(metrics).To(reportLifetime(name, rule.Metrics, leaf, time.Now()))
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

// ofCertificates matches the names of certificate expiry metrics.
var ofCertificates = regexp.MustCompile(`(?i)cert.*(ttl|expir|not_?after)`)

// warns finds a rule that fires a week before a certificate expires, and not when there is
// a year left.
func warns(ctx context.Context, rules alert.Rules) (alert.Rule, error) {
	var problems []error
	for _, rule := range rules {
		if !slices.ContainsFunc(rule.Metrics, ofCertificates.MatchString) {
			continue
		}
		err := alert.Prove(ctx, alert.Rules{rule}, lifetimes(rule))
		if err == nil {
			return rule, nil
		}
		problems = append(problems, fmt.Errorf("alert %s (%s) does not warn a week ahead: %w", rule.Alert, rule.Expr, err))
	}
	if len(problems) == 0 {
		return alert.Rule{}, errors.New("no alert rule monitors certificate expiry; add one that fires 168 h before a certificate expires")
	}
	return alert.Rule{}, errors.Join(problems...)
}

// lifetimes returns the two test cases for a rule.
func lifetimes(rule alert.Rule) alert.Cases {
	constant := func(left time.Duration) map[string]string {
		series := map[string]string{}
		for _, name := range rule.Metrics {
			if ofCertificates.MatchString(name) {
				series[name+`{namespace="vault",pod="vault-0"}`] = fmt.Sprintf("%dx%d", int64(left.Seconds()), samples(rule))
			}
		}
		return series
	}
	return alert.Cases{Interval: "1m", Cases: []alert.Case{
		{Name: "less than a week", Alert: rule.Alert, Series: constant(warning - time.Second), Fires: model.Duration(rule.For.Truncate(time.Minute)).String()},
		{Name: "a year", Alert: rule.Alert, Series: constant(365 * 24 * time.Hour)},
	}}
}

// samples returns the number of one-minute samples needed to evaluate a rule.
func samples(rule alert.Rule) int { return int(rule.For/time.Minute) + 5 }

// reportLifetime succeeds if one of the rule's metrics reports the remaining lifetime of this certificate.
func reportLifetime(pod string, names []string, leaf *x509.Certificate, now time.Time) OmegaMatcher {
	return conformance.Matcher(func(metrics string) error {
		var seen []string
		for _, name := range names {
			value, ok := sample(metrics, name)
			if !ok {
				continue
			}
			left := time.Duration(value * float64(time.Second))
			if diff := left - leaf.NotAfter.Sub(now); diff.Abs() <= clockSlack {
				return nil
			}
			seen = append(seen, fmt.Sprintf("%s reports %s", name, left.Round(time.Second)))
		}
		if len(seen) == 0 {
			return fmt.Errorf("the sidecar of pod %s does not export %s, which the certificate expiry alert uses, so the alert can never fire", pod, strings.Join(names, ", "))
		}
		return fmt.Errorf("the certificate that pod %s serves expires in %s, but %s: the alert is not monitoring this certificate", pod, leaf.NotAfter.Sub(now).Round(time.Second), strings.Join(seen, ", "))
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
