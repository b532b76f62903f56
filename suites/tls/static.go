package tls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/static"
)

const hstsHeader = "Strict-Transport-Security"

// The parts of the checks that vaultproof lint runs.
var (
	_ = conformance.Lint(tls01, conformance.Static{
		Body: ofIngresses(staticPassthrough), Remaining: "the certificate that the ingress presents", Settings: []string{"termination", "annotations"},
	})
	_ = conformance.Lint(tls02, conformance.Static{
		Body:      ofIngresses(func(_ *conformance.Case, d ingress.Door) error { return namesNoSecret(d) }),
		Remaining: "the Secrets that the ingress controller mounts", Settings: []string{"secretName", "tls"},
	})
	_ = conformance.Lint(tls03, conformance.Static{
		Body:      ofIngresses(func(_ *conformance.Case, d ingress.Door) error { return hasHost(d) }),
		Remaining: "the responses of the ingress to other server names", Settings: []string{"rules", "defaultBackend"},
	})
	_ = conformance.Lint(tls04, conformance.Static{Body: staticPlainRoutes, Remaining: "the response of the ingress to plain HTTP"})
	_ = conformance.Lint(tls05, conformance.Static{
		Body: static.OfConfig(staticListeners), Remaining: "the responses of the pods to plain HTTP", Settings: []string{"tls_disable", "args"},
	})
	_ = conformance.Lint(tls06, conformance.Static{
		Body: static.OfConfig(staticVersions), Remaining: "handshakes with the pods", Settings: []string{"tls_min_version", "tls_max_version", "tls_cipher_suites"},
	})
	_ = conformance.Lint(tls07, conformance.Static{
		Body: static.OfConfig(staticJoins), Remaining: "the names in the certificates", Settings: []string{"leader_api_addr"},
	})
	_ = conformance.Lint(tls08, conformance.Static{
		Remaining: "variables from other manifests, and the probes of sidecars", Settings: append([]string{"readinessProbe", "postStart", "preStop"}, skipVariables...),
	})
	_ = conformance.Lint(tls12, conformance.Static{
		Body: static.OfConfig(staticHSTS), Remaining: "the headers of the responses, and the ingress controller's version", Settings: []string{hstsHeader},
	})
)

func declaredRoutes(ctx context.Context, r *conformance.Case) (ingress.Ways, error) {
	ways, err := ingress.To(ctx, r.Target)
	if err == nil && len(ways.Doors)+len(ways.Plain) == 0 {
		return ways, r.Skip("no Ingress, Gateway route or OpenShift Route in the manifests points to Vault")
	}
	return ways, r.ObservationError(err)
}

func ofIngresses(evaluate func(*conformance.Case, ingress.Door) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		ways, err := declaredRoutes(ctx, r)
		if err != nil {
			return err
		}
		for _, d := range ways.Doors {
			if err := evaluate(r, d); err != nil {
				return err
			}
		}
		return nil
	}
}

func staticPassthrough(r *conformance.Case, d ingress.Door) error {
	if err := blockedByPlaintext(r.Target, "TLS through the ingress is terminated before it reaches Vault"); err != nil && r.Traits.Mesh == "" {
		return err
	}
	if r.Target.Plaintext || !d.Passthrough {
		return fmt.Errorf("%s (host %q) does not pass TLS through to Vault, so the proxy can read every token and secret", d.Object, d.Host)
	}
	return nil
}

func staticPlainRoutes(ctx context.Context, r *conformance.Case) error {
	ways, err := declaredRoutes(ctx, r)
	if err != nil {
		return err
	}
	return noPlainRoute(ways.Plain)
}

func staticListeners(r *conformance.Case, start *nextstart.Start) error {
	if r.Target.Plaintext && r.Traits.Mesh != "" {
		return r.Skip("Vault leaves TLS to the service mesh %s, and only a cluster shows whether the mesh enforces it", r.Traits.Mesh)
	}
	if err := noPlainListenerIn(start.ConfigTexts()); err != nil {
		return err
	}
	switch {
	case r.Target.Plaintext && start.DevMode():
		return errors.New("Vault runs in dev mode, which serves plain HTTP; use a configuration with TLS on every listener")
	case r.Target.Plaintext:
		return fmt.Errorf("the Vault container's own address uses http://, so port %d serves plain HTTP; enable TLS on every listener", r.Target.Port())
	}
	return nil
}

var versionsByName = map[string]uint16{"tls10": tls.VersionTLS10, "tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13}

// staticVersions evaluates the handshakes that the listener's settings permit.
func staticVersions(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "TLS versions and ciphers cannot be checked"); err != nil {
		return err
	}
	listener := start.APIListener(r.Target.Port())
	m := matrix{versions: map[uint16]bool{}}
	oldest, newest := uint16(tls.VersionTLS12), uint16(tls.VersionTLS13)
	if version, set := versionsByName[listener["tls_min_version"]]; set {
		oldest = version
	}
	if version, set := versionsByName[listener["tls_max_version"]]; set {
		newest = version
	}
	for _, version := range allVersions {
		m.versions[version] = oldest <= version && version <= newest
	}
	suites := strings.FieldsFunc(listener["tls_cipher_suites"], func(r rune) bool { return r == ',' || r == ' ' })
	for _, suite := range tls.InsecureCipherSuites() {
		if m.versions[tls.VersionTLS12] && slices.Contains(suites, suite.Name) {
			m.weak = suite.ID
		}
	}
	return modern(static.FirstPod(r.Target), m)
}

func staticJoins(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "clients and peers cannot verify Vault's identity"); err != nil {
		return err
	}
	joins, err := joinsIn(start.ConfigTexts())
	if err != nil {
		return r.ObservationError(err)
	}
	// A start script may replace any other address.
	_, err = peerNames(slices.DeleteFunc(joins, func(j join) bool { return !strings.HasPrefix(j.Address, "http://") }))
	return err
}

// staticHSTS evaluates only a header that the configuration sets, because Vault sends a sufficient one by default.
func staticHSTS(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "browsers honor Strict-Transport-Security only over TLS"); err != nil {
		return err
	}
	for _, text := range start.ConfigTexts() {
		if values := vaulthcl.Settings(text, hstsHeader); len(values) > 0 {
			return strict(static.FirstPod(r.Target), http.Header{hstsHeader: {strings.Join(values, "; ")}})
		}
	}
	return nil
}
