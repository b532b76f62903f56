package tls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var tls05 = conformance.Check{
	ID: "TLS-05", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "no listener serves plaintext",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no listener serves plaintext, including on loopback",
	Source:    "vault-helm values.yaml global.tlsDisable; HashiCorp production hardening, end-to-end TLS",
	Observe: "sends plain HTTP to port 8200 of every pod over loopback; reads tls_disable from Vault's configuration files and sys/config/state/sanitized. " +
		"If Vault runs without TLS behind a service mesh, sends plain HTTP to every pod from the API server, which is outside the mesh and must be refused",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault serves plain HTTP",
		Impact:  "Tokens and secrets cross the network unencrypted.",
		Fix: "Everything that connects with http:// then fails, so switch probes, retry_join, the unsealer and " +
			"clients to HTTPS at the same time (global.tlsDisable=false in the Helm chart). Configure a TLS " +
			"certificate for every listener, and remove tls_disable.",
		Example: `listener "tcp" {
  address       = "[::]:8200"
  tls_cert_file = "/vault/tls/tls.crt"
  tls_key_file  = "/vault/tls/tls.key"
}
`,
	},
}

var plainListener = conformance.Cause{ID: "plaintext-listener", Legacy: true}

var _ = conformance.Assert(tls05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	pods, port := vaultPods(ctx, g, r), r.Target.Port()
	if traits := conformance.Observe(r.Target.Traits(ctx)); traits.Plaintext && traits.Mesh != "" {
		r.By("sending plain HTTP to every pod from outside the service mesh")
		proxy := target.Permission{Verb: "get", Resource: "pods", Subresource: "proxy", Namespace: r.Target.Namespace}
		if err := r.Requires(ctx, "through the API server whether the service mesh "+traits.Mesh+" enforces TLS", proxy); err != nil {
			return err
		}
		for _, pod := range pods {
			g.Expect(proxiedHealthRequest(ctx, r.Target, pod)).To(beRejectedByMesh(r, traits.Mesh, pod.Name, port))
		}
		r.PassesAs("the service mesh rejects plaintext")
		r.Note("Vault serves plain HTTP inside its pods, and the service mesh %s enforces TLS for incoming connections: tokens are unencrypted only between the mesh proxy and Vault", traits.Mesh)
		return nil
	}

	r.By("sending plain HTTP to every pod")
	for _, pod := range pods {
		if err := r.Intercept(ctx, func(g Gomega) {
			g.Expect(plainHealthRequest(ctx, r.Target, pod.Name)).To(rejectPlaintext(pod.Name, port))
		}); err != nil {
			return withExposure(ctx, r, err)
		}
	}

	r.By("reading the listeners in the configuration files")
	files := conformance.Observe(r.Target.ConfigFiles(ctx))
	if err := noPlainListenerIn(files); err != nil {
		return withExposure(ctx, r, err)
	}

	// Standbys forward this request, so the response describes only the active pod. The files above cover all pods.
	r.By("reading the listeners of the running server")
	config, err := r.Target.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if errors.Is(err, target.ErrNoPrivilege) {
		if !r.Target.HasToken() && mentionsListener(files) {
			return nil
		}
		return r.Inconclusive("no pod serves plaintext on port %d, but the list of other listeners cannot be read: %w", port, err)
	}
	conformance.Prepare(err)
	listeners, _ := config.Data["listeners"].([]any)
	r.Measure("listeners_total", float64(len(listeners)))
	g.Expect(listeners).To(allUseTLS())
	return nil
})

var _ = conformance.Lint(tls05, conformance.Static{
	Body: staticPlaintext, Remaining: "the responses of the pods to plain HTTP", Settings: []string{"tls_disable", "args", "mode"},
})

func staticPlaintext(ctx context.Context, r *conformance.Case) error {
	if r.Target.Plaintext && r.Traits.Mesh != "" {
		return withExposure(ctx, r, staticMesh(ctx, r))
	}
	return withExposure(ctx, r, nextstart.OfConfig(staticListeners)(ctx, r))
}

func staticListeners(r *conformance.Case, start *nextstart.Start) error {
	if err := noPlainListenerIn(start.ConfigTexts()); err != nil {
		return err
	}
	switch {
	case r.Target.Plaintext && start.DevMode():
		return nextstart.DevServer.Errorf("", "Vault runs in dev mode, which serves plain HTTP; use a configuration with TLS on every listener")
	case r.Target.Plaintext:
		return plainListenerOn(r.Target.Port()).Errorf("", "the Vault container's own address uses http://, so port %d serves plain HTTP; enable TLS on every listener", r.Target.Port())
	}
	return nil
}

// plainHealthRequest requests sys/health over plain HTTP from a pod's API port. A connection that is closed without a
// response is not an error.
func plainHealthRequest(ctx context.Context, t *target.Target, pod string) (response, error) {
	return overTCP(ctx, toPod(t, pod, t.Port()), func(conn net.Conn) (response, error) {
		if _, err := io.WriteString(conn, healthRequest); err != nil {
			return response{}, fmt.Errorf("sending a plaintext request to pod %s: %w", pod, err)
		}
		a, err := readResponse(conn)
		if isRefused(err) {
			return a, fmt.Errorf("nothing is listening on port %d of pod %s: %w", t.Port(), pod, err)
		} else if err != nil {
			return a, fmt.Errorf("sending a plaintext request to pod %s: %w", pod, err)
		}
		return a, nil
	})
}

// rejectPlaintext succeeds if a plaintext request was rejected. Go's TLS listener responds to one with a plaintext 400,
// which does not come from Vault's API.
func rejectPlaintext(pod string, port int) OmegaMatcher {
	return conformance.Matcher(func(a response) error {
		switch {
		case a.ofVault():
			return plainListenerOn(port).Errorf("", "Vault in pod %s served sys/health in plaintext (status %d) on port %d; enable TLS on every listener", pod, a.status, port)
		case a.status == 0, a.status == http.StatusBadRequest:
			return nil
		default:
			return fmt.Errorf("port %d of pod %s responded to plain HTTP with status %d, expected a TLS listener that rejects it", port, pod, a.status)
		}
	})
}

// allUseTLS succeeds if every listener in sys/config/state/sanitized uses TLS.
func allUseTLS() OmegaMatcher {
	return conformance.Matcher(func(listeners []any) error {
		if len(listeners) == 0 {
			return errors.New("sys/config/state/sanitized lists no listeners")
		}
		var plain []error
		for _, entry := range listeners {
			block, _ := entry.(map[string]any)
			settings, _ := block["config"].(map[string]any)
			if settings == nil {
				return errors.New("a listener in sys/config/state/sanitized has no config")
			}
			if isTrue(settings["tls_disable"]) {
				_, port := vaulthcl.SplitAddress(fmt.Sprint(settings["address"]))
				plain = append(plain, plainListenerOn(port).Errorf("", "%v %v", block["type"], settings["address"]))
			}
		}
		if len(plain) > 0 {
			return fmt.Errorf("sys/config/state/sanitized shows tls_disable on listener %w; enable TLS on every listener, including loopback", conformance.Join(", ", plain...))
		}
		return nil
	})
}

// plainListenerOn returns the cause for the listener on a port, which is 0 if it is unknown.
func plainListenerOn(port int) conformance.Cause {
	if port == 0 {
		return plainListener
	}
	return plainListener.Of(strconv.Itoa(port))
}

// noPlainListenerIn verifies that no listener in the configuration files sets tls_disable.
func noPlainListenerIn(files map[string]string) error {
	const message = "%s sets tls_disable = %s%s; enable TLS on every listener, including loopback"
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(files)) {
		root, err := vaulthcl.Parse(vaulthcl.File{}, files[name])
		listeners := root.Blocks.Named("listener")
		if err != nil { // a template shows only the values
			for _, value := range vaulthcl.Settings(files[name], "tls_disable") {
				listeners = append(listeners, vaulthcl.Block{Attributes: vaulthcl.Attributes{"tls_disable": value}})
			}
		}
		for _, b := range listeners.Where(func(b vaulthcl.Block) bool { return isTrue(b.Attributes["tls_disable"]) }) {
			cause, where := plainListener, ""
			for _, l := range vaulthcl.TCPListeners(vaulthcl.Blocks{b}) {
				cause = plainListenerOn(l.Port).With(map[bool]string{true: "loopback", false: "network"}[l.Loopback])
				where = " for the listener on " + l.Address
			}
			errs = append(errs, cause.Errorf("", message, target.SourceOf(name), b.Attributes["tls_disable"], where))
		}
	}
	return errors.Join(errs...)
}

func mentionsListener(files map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(files)), func(text string) bool { return vaulthcl.Declares(text, "listener") })
}

// isTrue interprets a boolean in any form that Vault's configuration accepts.
func isTrue(value any) bool {
	switch v := value.(type) {
	case bool:
		return v
	case string:
		yes, err := strconv.ParseBool(v)
		return yes || err != nil && v != ""
	case json.Number:
		return v.String() != "0"
	case float64:
		return v != 0
	case int:
		return v != 0
	default:
		return v != nil
	}
}
