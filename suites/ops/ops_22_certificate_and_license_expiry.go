package ops

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/expiry"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/maintenance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// licenseRenewBy is how long before expiry vault operator diagnose warns about a license.
	licenseRenewBy = 30 * 24 * time.Hour
	// licenseNotice leaves time to buy a new license.
	licenseNotice = 90 * assess.Day
)

var (
	renewalOverdue = conformance.Cause{ID: "renewal-overdue", Legacy: true}
	licenseExpires = conformance.Cause{ID: "license-expires", Legacy: true}

	unmaintainedRelease = conformance.Cause{
		ID: "unmaintained-release", Risk: conformance.RiskSafeguard, KeepsTitle: true, Fix: "Upgrade to a maintained release.",
	}
)

var ops22 = conformance.Check{
	ID: "OPS-22", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no server certificate or license is about to expire",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no certificate that a pod presents is overdue for renewal, and no license expires within a month",
	Source:    "vault operator diagnose, certificate and license checks",
	Observe: "reads notBefore and notAfter of the certificates that each pod presents to its clients, its seal and its storage, and sys/license/status on Vault Enterprise; warns 30 days before a certificate expires, and 90 days before its CA or the license does; also warns about a release line that no longer gets security fixes. " +
		"A certificate that a controller renews gets its warning only in the last quarter of its lifetime. Of a CA " +
		"bundle, only the certificate that expires last counts. Any other certificate that Vault mounts, and in lint any " +
		"certificate in Vault's Secrets and ConfigMaps, only gets a warning",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A certificate or license is about to expire",
		Impact:  "When it expires, all clients fail at the same time, or Vault seals itself.",
		Fix:     "Renew it now, and find out why it was not renewed on time.",
	},
}

var _ = conformance.Assert(ops22, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if advice := maintenance.Of(r.Traits, time.Now()); advice.Warning != "" {
		cause := unmaintainedRelease
		cause.Problem = "Version " + r.Traits.Version + " no longer gets security fixes"
		r.WarnOf(cause, "%s", advice.Warning)
	} else if advice.Note != "" {
		r.Remark("%s", advice.Note)
	}

	r.By("reading the certificates that the pods present")
	pods := requirePods(ctx, g, r)
	var chains []servedChain
	var readErrors []error
	for _, p := range pods {
		if r.Target.Plaintext {
			break // TLS-05 reports this
		}
		chain, err := chainOf(ctx, r.Target, p.Name)
		if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			chain = rejected.UnverifiedCertificates // it may have been rejected because it has expired
		}
		chains, readErrors = append(chains, servedChain{p.Name, chain}), append(readErrors, err)
	}
	now := time.Now()
	result := servedCertificates(chains, issuer.Certificates(r.Target.CA), manualCertificates(ctx, r.Target, pods[0].Spec), now)
	r.By("reading the client certificates for the seal and the storage")
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err == nil {
		var presented []nextstart.ClientCertificate
		presented, err = start.ClientCertificates()
		for _, c := range presented {
			result.Add(clientCertificate(c, pods, r.Target.Container, now))
		}
		result.Add(otherCertificates(start, result.Rows, now))
	}
	result.Unchecked("the client certificates for the seal and the storage", err)
	r.By("reading the license")
	ends, licenseErr := licenseExpiry(ctx, r)
	result.Add(license(ends, now))
	result.Unchecked("the certificates of the pods", errors.Join(readErrors...))
	result.Unchecked("the license", licenseErr)
	g.Expect(result).To(haveNoDefects(r))
	if len(result.Rows) == 0 {
		return r.NotApplicable("Vault presents no certificate and has no license")
	}
	return nil
})

// servedChain is the chain that one pod presents, leaf first.
type servedChain struct {
	pod   string
	chain []*x509.Certificate
}

// servedCertificates evaluates each certificate once, however many pods present it, and the trusted CA that signed it.
func servedCertificates(chains []servedChain, trusted, manual []*x509.Certificate, now time.Time) (result assess.Result) {
	var served, roots []*x509.Certificate
	pods := map[string][]string{}
	for _, one := range chains {
		for _, c := range one.chain {
			if pods[string(c.Raw)] == nil {
				served = append(served, c)
			}
			pods[string(c.Raw)] = append(pods[string(c.Raw)], one.pod)
		}
	}
	for _, c := range served {
		place := "pod " + strings.Join(pods[string(c.Raw)], ", ")
		one := expiry.Certificate{
			Certificate: c, Place: place, Manual: slices.ContainsFunc(manual, c.Equal),
			Fix: "renew it, and reload Vault with SIGHUP or a restart",
		}.Evaluate(now)
		if err := renewed(c, now); err != nil {
			one.Warnings = nil
			one.Fail(renewalOverdue.Of(c.Subject.String()), "%s presents %v", place, err)
		}
		result.Add(one)
		root := expiry.Last(slices.DeleteFunc(slices.Clone(trusted), func(ca *x509.Certificate) bool { return c.CheckSignatureFrom(ca) != nil }))
		if root != nil && pods[string(root.Raw)] == nil && !slices.Contains(roots, root) {
			roots = append(roots, root)
		}
	}
	for _, root := range roots {
		result.Add(expiry.Certificate{
			Certificate: root, Place: "Vault's CA bundle", Manual: slices.ContainsFunc(manual, root.Equal),
			InUse: true, Fix: "distribute a new CA to all clients, then reissue Vault's certificate",
		}.Evaluate(now))
	}
	return result
}

// clientCertificate evaluates a certificate, and warns about the pods that loaded its predecessor. That one is no longer
// in the cluster, so its end date is estimated from the lifetime of the current one.
func clientCertificate(c nextstart.ClientCertificate, pods []corev1.Pod, container string, now time.Time) assess.Result {
	result := expiry.Certificate{Certificate: c.Certificate, Place: c.User + " (" + c.Source + ")", InUse: true, Fix: "renew it, and restart the pods one at a time"}.Evaluate(now)
	if names, started := c.StartedBefore(pods, container); names != "" {
		result.Warn("the client certificate in %s (%s) was renewed after Vault started in %s, and Vault loads it only at startup: restart these pods one at a time before the old certificate expires, with the same lifetime no later than %s",
			c.User, c.Source, names, assess.When(started.Add(c.NotAfter.Sub(c.NotBefore)), now))
	}
	return result
}

// otherCertificates warns about the mounted certificates that have no row yet, such as the CA of a seal or of retry_join.
func otherCertificates(start *nextstart.Start, rows []report.Expiry, now time.Time) (result assess.Result) {
	files, _ := start.MountedFiles(start.Vault()) // OPS-23 reports an object that cannot be read
	for _, f := range files {
		for _, c := range expiry.InFiles(f.Source.String(), map[string][]byte{f.Key: f.Data}) {
			one := c.Evaluate(now)
			evaluated := func(row report.Expiry) bool { return row.At.Equal(c.NotAfter) && row.Detail == one.Rows[0].Detail }
			if len(one.Warnings) > 0 && !slices.ContainsFunc(slices.Concat(rows, result.Rows), evaluated) {
				result.Add(one)
			}
		}
	}
	return result
}

// manualCertificates returns the certificates in Vault's Secrets that no controller renews. They only get an earlier
// warning, so a Secret that cannot be read is not reported.
func manualCertificates(ctx context.Context, t *target.Target, spec corev1.PodSpec) (manual []*x509.Certificate) {
	for _, name := range target.SecretsIn(target.Mounted(spec, t.Container)) {
		secret, err := t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil || expiry.Managed(secret) {
			continue
		}
		for _, content := range secret.Data {
			manual = append(manual, issuer.Certificates(content)...)
		}
	}
	return manual
}

// license evaluates the end of a license, which is zero without a license.
func license(ends, now time.Time) (result assess.Result) {
	if ends.IsZero() {
		return result
	}
	result.Row(report.Expiry{Kind: "license", Name: "Vault Enterprise", At: ends})
	if ends.Sub(now) < licenseRenewBy {
		result.Fail(licenseExpires, "the Vault license expires on %s, after which a pod that restarts fails to start; "+
			"renew it", ends.UTC().Format(time.DateOnly))
	} else if ends.Sub(now) < licenseNotice {
		result.Warn("the Vault license expires on %s: renew it", assess.When(ends, now))
	}
	return result
}

// renewed returns an error if a certificate is overdue for renewal. The error follows "pod X presents" in the message.
func renewed(c *x509.Certificate, now time.Time) error {
	if left := c.NotAfter.Sub(now); expiry.Overdue(c.NotBefore, c.NotAfter, now) {
		return fmt.Errorf("the certificate for %s, which expires in %s (%s) and is overdue for renewal: check why the issuer did not renew it, or why Vault did not load the new certificate",
			c.Subject, left.Round(time.Minute), c.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// licenseExpiry returns when the Vault Enterprise license expires, or zero without a license.
func licenseExpiry(ctx context.Context, r *conformance.Case) (ends time.Time, err error) {
	active, err := r.Target.Active(ctx)
	if err != nil {
		return ends, err
	}
	client, done, err := r.Target.Pod(ctx, active.Pod.Name)
	if err != nil {
		return ends, err
	}
	defer done()
	health, err := client.Sys().HealthWithContext(ctx)
	if err != nil {
		return ends, fmt.Errorf("reading sys/health from pod %s: %w", active.Pod.Name, err)
	}
	if !health.Enterprise {
		return ends, nil
	}
	err = walk.Read(ctx, r, func(c *api.Client) error {
		status, err := c.Logical().ReadWithContext(ctx, "sys/license/status")
		if err != nil {
			return fmt.Errorf("reading sys/license/status: %w", err)
		}
		ends, err = parseLicenseExpiry(status)
		return err
	})
	return ends, err
}

func parseLicenseExpiry(status *api.Secret) (time.Time, error) {
	if status == nil {
		return time.Time{}, errors.New("sys/license/status is empty")
	}
	text := walk.Fields(status.Data).Object("autoloaded").Text("expiration_time")
	ends, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return ends, fmt.Errorf("sys/license/status has no expiration_time: %w", err)
	}
	return ends, nil
}
