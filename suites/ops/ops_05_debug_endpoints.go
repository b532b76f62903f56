package ops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var ops05 = conformance.Check{
	ID: "OPS-05", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "diagnostic endpoints require a token",
	Profiles:  conformance.ProfileSmoke,
	Assertion: "sys/metrics, sys/pprof, sys/in-flight-req, sys/raw and the other diagnostic endpoints require a token; raw_storage_endpoint and introspection_endpoint are disabled",
	Source:    "audit/index.mdx (sys/raw is not intended for routine use); Vault listener telemetry, profiling and inflight_requests_logging",
	Observe: "sends an unauthenticated GET for each endpoint to every pod, with sys/seal-status as a control; follows a standby's redirect to the pod that it names and evaluates the final response (or another pod's denial, if the redirect names no pod); " +
		"reads the two settings from sys/config/state/sanitized and Vault's ConfigMaps, because without permission sys/raw responds as if it were disabled",
	Duration: 15 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Diagnostic endpoints are exposed",
		Impact:  "Profiles and metrics reveal paths, names and load to any client that can reach the port.",
		Fix:     "A scraper without a token loses Vault's metrics, so first give it a token that can read sys/metrics. Then, in the listener configuration, disable unauthenticated access to metrics, pprof and in-flight requests. Keep raw_storage_endpoint and introspection_endpoint disabled.",
		Example: "telemetry { unauthenticated_metrics_access = false }\n",
	},
}

// guarded lists the paths that must require a token. Profile and trace are limited to one second in case they do not.
var guarded = []string{
	"sys/metrics", "sys/metrics?format=prometheus",
	"sys/pprof/", "sys/pprof/allocs", "sys/pprof/block", "sys/pprof/cmdline", "sys/pprof/goroutine", "sys/pprof/heap", "sys/pprof/mutex",
	"sys/pprof/profile?seconds=1", "sys/pprof/symbol", "sys/pprof/threadcreate", "sys/pprof/trace?seconds=1",
	"sys/in-flight-req", "sys/monitor", "sys/host-info", "sys/config/state/sanitized",
	"sys/raw", "sys/raw/core/keyring", "sys/internal/inspect/router/root",
}

// control is a path that requires no token.
const control = "sys/seal-status"

var (
	openDiagnostics = conformance.Cause{ID: "unauthenticated-diagnostics", Legacy: true}
	rawEndpoint     = conformance.Cause{ID: "raw-endpoint-enabled", Legacy: true}
)

var _ = conformance.Assert(ops05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("requesting the diagnostic endpoints without a token")
	pods := conformance.Observe(r.Target.Pods(ctx))
	a := newRequester(r.Target, pods)
	defer a.close()
	responses := conformance.Observe(a.requestAll(ctx))
	redirects := 0
	for _, response := range responses {
		if len(response.via) > 1 {
			redirects++
		}
	}
	r.Measure("questions_total", float64(len(responses)))
	r.Measure("handed_on_total", float64(redirects))
	denied := r.Proven(r.Intercept(ctx, func(g Gomega) { g.Expect(responses).To(beDenied(r)) }))
	r.By("reading raw_storage_endpoint and introspection_endpoint")
	settings, err := endpointSettings(ctx, r.Target)
	r.Unchecked("whether raw_storage_endpoint and introspection_endpoint are disabled", err)
	return r.Proven(errors.Join(denied, endpointsDisabled(settings)))
})

var _ = conformance.Lint(ops05, conformance.Static{
	Body: nextstart.OfConfig(staticEndpoints), Remaining: "the responses to requests without a token",
	Settings: slices.Concat(offEndpoints, unauthenticatedSettings),
})

// unauthenticatedPaths has the settings that remove the need for a token, each with the block of a listener in which
// Vault reads it, and its diagnostic endpoint.
var unauthenticatedPaths = map[string]struct{ block, endpoint string }{
	"unauthenticated_metrics_access":            {"telemetry", "metrics"},
	"unauthenticated_pprof_access":              {"profiling", "pprof"},
	"unauthenticated_in_flight_requests_access": {"inflight_requests_logging", "in-flight-req"},
}

var unauthenticatedSettings = slices.Sorted(maps.Keys(unauthenticatedPaths))

func staticEndpoints(r *conformance.Case, start *nextstart.Start) error {
	listener := start.APIListener(r.Target.Port())
	var errs []error
	for _, setting := range unauthenticatedSettings {
		path := unauthenticatedPaths[setting]
		if slices.ContainsFunc(listener.Blocks.Named(path.block), func(b vaulthcl.Block) bool { return b.Enabled(setting) }) {
			errs = append(errs, openDiagnostics.Of(path.endpoint).Errorf("",
				"the listener on port %d sets %s, so any client on the network can read that endpoint without a token", r.Target.Port(), setting))
		}
	}
	return errors.Join(append(errs, endpointsDisabled(configuredEndpoints(start.ConfigTexts())))...)
}

// offEndpoints are settings that must be off.
var offEndpoints = []string{"raw_storage_endpoint", "introspection_endpoint"}

// endpointSetting is one of offEndpoints in a file or in the running server.
type endpointSetting struct{ source, name string }

// endpointSettings reads the settings. With an error, it returns those that it could read.
func endpointSettings(ctx context.Context, t *target.Target) (map[endpointSetting]bool, error) {
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	settings := configuredEndpoints(files)
	secret, err := t.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if err != nil {
		return settings, err
	}
	for _, setting := range offEndpoints {
		if on, reported := secret.Data[setting].(bool); reported {
			settings[endpointSetting{"sys/config/state/sanitized", setting}] = on
		}
	}
	return settings, nil
}

// configuredEndpoints returns the offEndpoints that HCL or JSON configuration files enable. Both default to false.
func configuredEndpoints(files map[string]string) map[endpointSetting]bool {
	settings := map[endpointSetting]bool{}
	for name, text := range files {
		for _, setting := range offEndpoints {
			for _, value := range vaulthcl.TopSettings(text, setting) {
				if on, err := strconv.ParseBool(value); on || err != nil {
					settings[endpointSetting{target.SourceOf(name), setting}] = true
				}
			}
		}
	}
	return settings
}

// endpointsDisabled returns an error if any of the settings is enabled.
func endpointsDisabled(settings map[endpointSetting]bool) error {
	var errs []error
	for _, s := range slices.SortedFunc(maps.Keys(settings), func(a, b endpointSetting) int { return cmp.Compare(a.source+a.name, b.source+b.name) }) {
		if settings[s] {
			errs = append(errs, rawEndpoint.Of(s.name).Errorf("", "%s: %s is enabled, which lets a privileged token read raw storage or Vault's internal state; disable it (audit/index.mdx)", s.source, s.name))
		}
	}
	return errors.Join(errs...)
}

// podResponse is the final response to an unauthenticated request.
type podResponse struct {
	path string
	// via lists the pods that received the request, in redirect order.
	via  []string
	code int // status of the final response
	// lost is the last redirect target if it is not a Vault pod or the redirects form a loop.
	lost string
}

// recipients describes the pods that received the request.
func (a podResponse) recipients() string {
	if len(a.via) == 1 {
		return "pod " + a.via[0]
	}
	return "pod " + a.via[len(a.via)-1] + " (redirected from " + strings.Join(a.via[:len(a.via)-1], ", ") + ")"
}

// errNoEvidence means that a pod's responses are not sufficient to evaluate it.
var errNoEvidence = errors.New("cannot evaluate every pod")

// beDenied reports exposed endpoints first, then inconclusive responses. A sealed pod rejects everything, and a
// standby redirects without checking the token, so neither counts as a denial. If a standby redirects to a Service
// (bank-vaults; server.ha.apiAddr of the official chart), the active pod's own response decides.
func beDenied(r *conformance.Case) OmegaMatcher {
	return conformance.Matcher(func(responses []podResponse) error {
		if len(responses) == 0 {
			return r.Inconclusive("%w: no Vault pods found", errNoEvidence)
		}
		var exposed []error
		reported := map[string]bool{}
		for _, a := range responses {
			endpoint := strings.FieldsFunc(a.path, func(r rune) bool { return r == '/' || r == '?' })[1]
			if a.path != control && a.code >= 200 && a.code < 300 && !reported[endpoint] {
				reported[endpoint] = true
				exposed = append(exposed, openDiagnostics.Of(endpoint).Errorf("",
					"%s serves %s without a token (status %d, expected 403), so any client on the network can read it; check the listener's telemetry, profiling and inflight_requests_logging settings", a.recipients(), a.path, a.code))
			}
		}
		if len(exposed) > 0 {
			return errors.Join(exposed...)
		}
		refused := map[string]bool{}
		for _, a := range responses {
			refused[a.path] = refused[a.path] || a.code == http.StatusForbidden
		}
		for _, a := range responses {
			switch {
			case a.path == control && a.code != http.StatusOK:
				return r.Inconclusive("%w: %s responded to the control request %s with status %d, expected 200", errNoEvidence, a.recipients(), a.path, a.code)
			case a.path == control, a.code == http.StatusForbidden, a.lost != "" && refused[a.path]:
			case a.code == http.StatusBadRequest && refused[a.path]: // an OpenBao standby that cannot forward this request
			case a.lost != "":
				return r.Inconclusive("%w: %s redirects %s to %s (status %d), which is not another Vault pod, and no other pod denied the request; set VAULT_API_ADDR to each pod's own address", errNoEvidence, a.recipients(), a.path, a.lost, a.code)
			default:
				return r.Inconclusive("%w: %s responded to %s without a token with status %d, expected 403: the pod is sealed or unhealthy", errNoEvidence, a.recipients(), a.path, a.code)
			}
		}
		return nil
	})
}
