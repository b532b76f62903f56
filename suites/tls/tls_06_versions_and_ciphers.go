package tls

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var tls06 = conformance.Check{
	ID: "TLS-06", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedOwnTLS,
	Title:     "old TLS versions and weak ciphers are rejected",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "every pod requires TLS 1.2 or later, supports TLS 1.3, and rejects ciphers that lack forward secrecy or have known weaknesses",
	Source:    "HashiCorp production hardening, end-to-end TLS; RFC 8996; RFC 9325",
	Observe:   "performs a handshake with each pod for each TLS version, and a TLS 1.2 handshake that offers only the ciphers that Go's crypto/tls lists as insecure",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault accepts outdated TLS versions or weak ciphers",
		Impact:  "An attacker who records the traffic may be able to decrypt it later.",
		Fix: "Clients that support only the old versions or ciphers can then no longer connect. Leave tls_min_version " +
			"and tls_cipher_suites at Vault's defaults.",
	},
}

var (
	oldVersion = conformance.Cause{ID: "old-tls-version", Legacy: true}
	noTLS13    = conformance.Cause{ID: "tls13-disabled", Legacy: true}
	weakCipher = conformance.Cause{ID: "weak-cipher", Legacy: true}
)

var _ = conformance.Assert(tls06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := blockedByPlaintext(r.Target, "TLS versions and ciphers cannot be checked"); err != nil {
		return err
	}

	r.By("offering each TLS version and the weak ciphers to every pod")
	for _, pod := range vaultPods(ctx, g, r) {
		m, err := negotiate(ctx, toPod(r.Target, pod.Name, r.Target.Port()), r.Target.ServerName)
		if err != nil {
			return r.ObservationError(fmt.Errorf("TLS handshake with pod %s: %w", pod.Name, err))
		}
		// This failure is not final, because a lost connection to the cluster looks like a rejected handshake.
		if err := r.Intercept(ctx, func(g Gomega) { g.Expect(m).To(allowOnlyModernTLS(pod.Name, r.Target.Port())) }); err != nil {
			return err
		}
	}
	return nil
})

var _ = conformance.Lint(tls06, conformance.Static{
	Body: nextstart.OfConfig(staticVersions), Remaining: "handshakes with the pods", Settings: []string{"tls_min_version", "tls_max_version", "tls_cipher_suites"},
})

var versionsByName = map[string]uint16{"tls10": tls.VersionTLS10, "tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13}

// staticVersions evaluates the handshakes that the listener's settings permit.
func staticVersions(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "TLS versions and ciphers cannot be checked"); err != nil {
		return err
	}
	listener := start.APIListener(r.Target.Port()).Attributes
	m := matrix{versions: map[uint16]bool{}}
	oldest := cmp.Or(versionsByName[listener["tls_min_version"]], tls.VersionTLS12)
	newest := cmp.Or(versionsByName[listener["tls_max_version"]], tls.VersionTLS13)
	for _, version := range allVersions {
		m.versions[version] = oldest <= version && version <= newest
	}
	suites := strings.FieldsFunc(listener["tls_cipher_suites"], func(r rune) bool { return r == ',' || r == ' ' })
	for _, suite := range tls.InsecureCipherSuites() {
		if m.versions[tls.VersionTLS12] && slices.Contains(suites, suite.Name) {
			m.weak, m.configured = suite.ID, append(m.configured, suite.Name)
		}
	}
	return modern(nextstart.FirstPod(r.Target), r.Target.Port(), m)
}

// matrix records the TLS versions and ciphers that a server accepted.
type matrix struct {
	versions map[uint16]bool
	// weak is an insecure cipher suite that the server accepted, or 0.
	weak uint16
	// configured names all insecure suites, if the configuration was read.
	configured []string
}

var allVersions = []uint16{tls.VersionTLS10, tls.VersionTLS11, tls.VersionTLS12, tls.VersionTLS13}

// negotiate tries each TLS version and then the insecure ciphers. It returns an error only if a connection fails; a
// rejected handshake is a result.
func negotiate(ctx context.Context, to dial, name string) (matrix, error) {
	m := matrix{versions: map[uint16]bool{}}
	for _, version := range allVersions {
		config := unverified(name)
		config.MinVersion, config.MaxVersion = version, version
		_, err := handshake(ctx, to, config, nil)
		if isUnreachable(err) {
			return m, err
		}
		m.versions[version] = err == nil
	}
	config := unverified(name)
	config.MaxVersion = tls.VersionTLS12
	for _, suite := range tls.InsecureCipherSuites() {
		config.CipherSuites = append(config.CipherSuites, suite.ID)
	}
	state, err := handshake(ctx, to, config, nil)
	if isUnreachable(err) {
		return m, err
	}
	if err == nil {
		m.weak = state.CipherSuite
	}
	return m, nil
}

// modern verifies that the server accepts TLS 1.3, nothing older than TLS 1.2, and no insecure cipher.
func modern(pod string, port int, m matrix) error {
	if !m.versions[tls.VersionTLS12] && !m.versions[tls.VersionTLS13] {
		return fmt.Errorf("pod %s supports neither TLS 1.2 nor TLS 1.3 on port %d", pod, port)
	}
	var errs []error
	for _, version := range allVersions {
		switch {
		case version < tls.VersionTLS12 && m.versions[version]:
			errs = append(errs, oldVersion.With(tls.VersionName(version)).Errorf("", "pod %s accepts %s on port %d; require TLS 1.2 or later (tls_min_version)", pod, tls.VersionName(version), port))
		case version == tls.VersionTLS13 && !m.versions[version]:
			errs = append(errs, noTLS13.Errorf("", "pod %s rejects TLS 1.3 on port %d; enable it (tls_max_version)", pod, port))
		}
	}
	if m.weak != 0 {
		errs = append(errs, weakCipher.WithEach(m.configured...).Errorf("", "pod %s accepts the cipher %s on port %d; disable ciphers that lack forward secrecy or have known weaknesses (tls_cipher_suites)", pod, cmp.Or(strings.Join(m.configured, ", "), tls.CipherSuiteName(m.weak)), port))
	}
	return errors.Join(errs...)
}

func allowOnlyModernTLS(pod string, port int) OmegaMatcher {
	return conformance.Matcher(func(m matrix) error { return modern(pod, port, m) })
}
