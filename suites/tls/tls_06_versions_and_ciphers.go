package tls

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var tls06 = conformance.Check{
	ID: "TLS-06", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedOwnTLS,
	Assertion: "every pod requires TLS 1.2 or later, supports TLS 1.3, and rejects ciphers that lack forward secrecy or have known weaknesses",
	Source:    "HashiCorp production hardening, end-to-end TLS; RFC 8996; RFC 9325",
	Observe:   "performs a handshake with each pod for each TLS version, and a TLS 1.2 handshake that offers only the ciphers that Go's crypto/tls lists as insecure",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault accepts outdated TLS versions or weak ciphers",
		Impact:  "An attacker who records the traffic may be able to decrypt it later.",
		Fix:     "Leave tls_min_version and tls_cipher_suites at Vault's defaults.",
	},
}

var _ = conformance.It(tls06, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	if err := blockedByPlaintext(r.Target, "TLS versions and ciphers cannot be checked"); err != nil {
		return err
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	for _, pod := range pods {
		m, err := negotiate(ctx, toPod(r.Target, pod.Name, r.Target.Port()), r.Target.ServerName)
		if err != nil {
			return r.ObservationError(fmt.Errorf("TLS handshake with pod %s: %w", pod.Name, err))
		}
		if err := modern(pod.Name, m); err != nil {
			return err
		}
	}
	return nil
})

// matrix records the TLS versions and ciphers that a server accepted.
type matrix struct {
	versions map[uint16]bool
	// weak is an insecure cipher suite that the server accepted, or 0.
	weak uint16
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
func modern(pod string, m matrix) error {
	if !m.versions[tls.VersionTLS12] && !m.versions[tls.VersionTLS13] {
		return fmt.Errorf("pod %s supports neither TLS 1.2 nor TLS 1.3 on port %d", pod, target.VaultPort)
	}
	for _, version := range allVersions {
		old := version < tls.VersionTLS12
		switch {
		case old && m.versions[version]:
			return fmt.Errorf("pod %s accepts %s on port %d; require TLS 1.2 or later (tls_min_version)", pod, tls.VersionName(version), target.VaultPort)
		case version == tls.VersionTLS13 && !m.versions[version]:
			return fmt.Errorf("pod %s rejects TLS 1.3 on port %d; enable it (tls_max_version)", pod, target.VaultPort)
		}
	}
	if m.weak != 0 {
		return fmt.Errorf("pod %s accepts the cipher %s on port %d; disable ciphers that lack forward secrecy or have known weaknesses (tls_cipher_suites)", pod, tls.CipherSuiteName(m.weak), target.VaultPort)
	}
	return nil
}
