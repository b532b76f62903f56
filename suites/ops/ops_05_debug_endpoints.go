package ops

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var ops05 = conformance.Check{
	ID: "OPS-05", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "sys/metrics, sys/pprof, sys/in-flight-req, sys/raw and the other diagnostic endpoints require a token; raw_storage_endpoint and introspection_endpoint are disabled",
	Source:    "audit/index.mdx (sys/raw is not intended for routine use); Vault listener telemetry, profiling and inflight_requests_logging",
	Observe: "sends an unauthenticated GET for each endpoint to every pod, with sys/seal-status as a control; follows a standby's redirect to the pod that it names and evaluates the final response (or another pod's denial, if the redirect names no pod); " +
		"reads the two settings from sys/config/state/sanitized and Vault's ConfigMaps, because without permission sys/raw responds as if it were disabled",
	Duration: 15 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Diagnostic endpoints are exposed",
		Impact:  "Profiles and metrics reveal paths, names and load to any client that can reach the port.",
		Fix:     "In the listener configuration, disable unauthenticated access to metrics, pprof and in-flight requests. Keep raw_storage_endpoint and introspection_endpoint disabled.",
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

var _ = conformance.It(ops05, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	pods, err := r.Target.Pods(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	a := newRequester(r.Target, pods)
	defer a.close()
	answers, err := a.requestAll(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	redirects := 0
	for _, answer := range answers {
		if len(answer.via) > 1 {
			redirects++
		}
	}
	r.Measure("questions_total", float64(len(answers)))
	r.Measure("handed_on_total", float64(redirects))
	if err := checkDenied(answers); errors.Is(err, errNoEvidence) {
		return r.ObservationError(err)
	} else if err != nil {
		return err
	}
	settings, err := endpointSettings(ctx, r.Target)
	r.Unchecked("whether raw_storage_endpoint and introspection_endpoint are disabled", err)
	return off(settings)
})

// podAnswer is the final response to an unauthenticated request.
type podAnswer struct {
	path string
	// via lists the pods that received the request, in redirect order.
	via  []string
	code int // status of the final response
	// lost is the last redirect target if it is not a Vault pod or the redirects form a loop.
	lost string
}

// who describes the pods that received the request.
func (a podAnswer) who() string {
	if len(a.via) == 1 {
		return "pod " + a.via[0]
	}
	return "pod " + a.via[len(a.via)-1] + " (redirected from " + strings.Join(a.via[:len(a.via)-1], ", ") + ")"
}

// errNoEvidence means that a pod's responses are not sufficient to evaluate it.
var errNoEvidence = errors.New("cannot evaluate every pod")

// checkDenied reports exposed endpoints first, then inconclusive responses. A sealed pod rejects everything, and a
// standby redirects without checking the token, so neither counts as a denial. If a standby redirects to a Service
// (bank-vaults; server.ha.apiAddr of the official chart), the active pod's own response decides.
func checkDenied(answers []podAnswer) error {
	if len(answers) == 0 {
		return fmt.Errorf("%w: no Vault pods found", errNoEvidence)
	}
	for _, a := range answers {
		if a.path != control && a.code >= 200 && a.code < 300 {
			return fmt.Errorf("%s serves %s without a token (status %d, expected 403), so any client on the network can read it; check the listener's telemetry, profiling and inflight_requests_logging settings", a.who(), a.path, a.code)
		}
	}
	refused := map[string]bool{}
	for _, a := range answers {
		refused[a.path] = refused[a.path] || a.code == http.StatusForbidden
	}
	for _, a := range answers {
		switch {
		case a.path == control && a.code != http.StatusOK:
			return fmt.Errorf("%w: %s responded to the control request %s with status %d, expected 200", errNoEvidence, a.who(), a.path, a.code)
		case a.path == control, a.code == http.StatusForbidden, a.lost != "" && refused[a.path]:
		case a.code == http.StatusBadRequest && refused[a.path]: // an OpenBao standby that cannot forward this request
		case a.lost != "":
			return fmt.Errorf("%w: %s redirects %s to %s (status %d), which is not another Vault pod, and no other pod denied the request; set VAULT_API_ADDR to each pod's own address", errNoEvidence, a.who(), a.path, a.lost, a.code)
		default:
			return fmt.Errorf("%w: %s responded to %s without a token with status %d, expected 403: the pod is sealed or unhealthy", errNoEvidence, a.who(), a.path, a.code)
		}
	}
	return nil
}
