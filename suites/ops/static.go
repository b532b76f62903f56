package ops

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/static"
)

// unauthenticatedSettings are the settings of a listener that remove the need for a token from a diagnostic endpoint.
var unauthenticatedSettings = []string{"unauthenticated_metrics_access", "unauthenticated_pprof_access", "unauthenticated_in_flight_requests_access"}

// The parts of the checks that vaultproof lint runs. Those of the next start are in static_next_start.go.
var (
	_ = conformance.Lint(ops05, conformance.Static{
		Body: static.OfConfig(staticEndpoints), Remaining: "the responses to requests without a token",
		Settings: append([]string{"raw_storage_endpoint", "introspection_endpoint"}, unauthenticatedSettings...),
	})
	_ = conformance.Lint(ops08, conformance.Static{
		Body: static.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
			return notVerbose(configuredLevels(start.Spec, levelVariables(r.Target), start.ConfigTexts()))
		}),
		Remaining: "the contents of the logs", Settings: []string{"VAULT_LOG_LEVEL", "log_level", "args"},
	})
	_ = conformance.Lint(ops10, conformance.Static{Body: staticVoters, Remaining: "dead and unhealthy Raft servers", Settings: []string{"replicas"}})
	_ = conformance.Lint(ops11, conformance.Static{
		Body: staticClusterAddresses, Remaining: "the addresses that Raft has stored, and the certificates", Settings: []string{"VAULT_CLUSTER_ADDR", "BAO_CLUSTER_ADDR"},
	})
	_ = conformance.Lint(ops12, conformance.Static{Decisive: true, Settings: []string{"livenessProbe", "startupProbe"}})
	_ = conformance.Lint(ops17, conformance.Static{Remaining: "addresses that contain the IP address of a pod", Settings: addressVariables})
	_ = conformance.Lint(ops21, conformance.Static{Decisive: true, Settings: []string{"storage", "args"}})
)

func staticEndpoints(r *conformance.Case, start *nextstart.Start) error {
	listener := start.APIListener(r.Target.Port())
	for _, setting := range unauthenticatedSettings {
		if on, _ := strconv.ParseBool(listener[setting]); on {
			return fmt.Errorf("the listener on port %d sets %s, so any client on the network can read that endpoint without a token", r.Target.Port(), setting)
		}
	}
	settings := map[string]bool{}
	for name, text := range start.ConfigTexts() {
		for setting, on := range settingsIn(text) {
			settings[target.SourceOf(name)+": "+setting] = on
		}
	}
	return off(settings)
}

// staticVoters evaluates the Raft cluster in which every pod is a voter.
func staticVoters(ctx context.Context, r *conformance.Case) error {
	if r.Traits.Storage == "" {
		return r.Skip("the manifests do not show the storage")
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	var servers []target.RaftServer
	var names []string
	for _, p := range pods {
		servers, names = append(servers, target.RaftServer{ID: p.Name, Voter: true}), append(names, p.Name)
	}
	if err = checkQuorum(servers, names, nil); err != nil && isEnterprise(r.Traits) {
		r.Warn("%v, unless some pods join as non-voters", err)
		return nil
	}
	return err
}

// staticClusterAddresses resolves each pod's cluster address with the DNS records that the Services would create.
func staticClusterAddresses(ctx context.Context, r *conformance.Case) error {
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	services, err := r.Target.Client.CoreV1().Services(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.ObservationError(err)
	}
	names := dnsNames{namespace: r.Target.Namespace, pods: pods, endpoints: map[string][]discoveryv1.Endpoint{}}
	for _, s := range services.Items {
		names.services = append(names.services, s.Name)
		for _, p := range pods {
			if !kube.ServiceSelects(&s, p.Labels) {
				continue
			}
			endpoint := discoveryv1.Endpoint{Addresses: []string{p.Status.PodIP}}
			if p.Spec.Subdomain == s.Name {
				endpoint.Hostname = &p.Name
			}
			names.endpoints[s.Name] = append(names.endpoints[s.Name], endpoint)
		}
	}
	for _, p := range pods {
		known := variables(p.Spec, r.Target.Container, &p)
		for _, name := range []string{"VAULT_CLUSTER_ADDR", "BAO_CLUSTER_ADDR"} {
			address, err := url.Parse(known[name])
			if err != nil || address.Port() == "" || strings.ContainsAny(address.Host, "${") || r.Traits.Storage != "raft" {
				continue // OPS-17 evaluates the syntax, and only Raft stores the address
			}
			if err := names.checkResolves(p.Name, address.Host); err != nil && !errors.Is(err, errExternalHost) {
				return fmt.Errorf("%s of pod %s: %w", name, p.Name, err)
			}
		}
	}
	return nil
}
