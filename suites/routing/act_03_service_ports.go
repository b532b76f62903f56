package routing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var (
	wrongTargetPort = conformance.Cause{
		ID: "wrong-target-port", Risk: conformance.RiskOutage, Blocks: conformance.BlocksIfPending,
		Problem: "A Service does not lead to Vault's API port",
		Fix:     "Set targetPort to the port of Vault's listener, or to its name in the pod template.",
	}
	selectsNoPod = conformance.Cause{
		ID: "selector-matches-no-pod", Risk: conformance.RiskOutage, Blocks: conformance.BlocksIfPending,
		Problem: "The active Service can never have an endpoint",
		Fix:     `Select only labels of the pod template, and the active label with the value "true".`,
	}
	selectsOtherPods = conformance.Cause{
		ID: "selector-matches-other-pods", Risk: conformance.RiskOutage,
		Problem: "A Service for Vault also routes to other pods",
		Fix:     promisecheck.OtherPodsFix,
	}
	wrongBackendPort = conformance.Cause{
		ID: "wrong-backend-port", Risk: conformance.RiskOutage,
		Problem: "An Ingress or a route does not lead to Vault's API port",
		Fix:     "Use the number or the name of the Service's port for Vault's API.",
	}
)

// leadToAPIPort reports the client Services that have no port for Vault's API, and one on which nothing serves clients.
// hidden explains why a port could not be evaluated.
func leadToAPIPort(ctx context.Context, r *conformance.Case, services []corev1.Service, spec corev1.PodSpec) (failure, hidden error) {
	containers := slices.Concat(spec.Containers, spec.InitContainers)
	ports := sync.OnceValue(func() nextstart.Ports {
		return nextstart.PortsOf(conformance.Observe(nextstart.ReadManifests(ctx, r.Target)), r.Traits.Mesh != "")
	})
	isTCP := func(p corev1.ServicePort) bool { return p.Protocol == "" || p.Protocol == corev1.ProtocolTCP }
	broken := map[string][]string{} // a chart gives several Services the same ports
	for _, s := range services {
		// Clients of a headless Service connect to the pods, whatever its ports are.
		proxied := s.Spec.ClusterIP != corev1.ClusterIPNone && len(s.Spec.Selector) > 0
		reachesAPI := slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
			return isTCP(p) && podspec.Port(podspec.TargetOf(p), containers...) == r.Target.Port()
		})
		if !slices.Contains(r.Target.ClientServices, s.Name) || !proxied || reachesAPI {
			continue
		}
		problem, serves := "", false
		for _, p := range s.Spec.Ports {
			to := podspec.TargetOf(p)
			switch port := podspec.Port(to, containers...); {
			case !isTCP(p):
				if port == r.Target.Port() {
					problem = fmt.Sprintf("port %d has the protocol %s instead of TCP", p.Port, p.Protocol)
				}
			case port == 0 && r.Traits.Mesh != "" && int(p.Port) != r.Target.Port(): // the proxy's ports are not in the template
			case port == 0:
				problem = fmt.Sprintf("port %d has the targetPort %q, which no container of the Vault pods declares", p.Port, to.StrVal)
			case ports().Use(port) == nextstart.APIPort:
				serves = true
			case ports().Use(port) == nextstart.UnknownPort:
				hidden = ports().Hidden
			case problem != "":
			case ports().Use(port) == nextstart.ClosedPort, ports().Use(port) == nextstart.ClusterPort && int(p.Port) == r.Target.Port():
				problem = fmt.Sprintf("port %d has the targetPort %s, but Vault's API listens on %s",
					p.Port, to.String(), ports().Addresses())
			case ports().Use(port) == nextstart.UndeclaredPort && s.Name == r.Target.ActiveService:
				r.WarnOf(conformance.Cause{ID: wrongTargetPort.ID, Fix: wrongTargetPort.Fix}, "Service %s has the targetPort %d, which no sidecar declares, and Vault listens on %s: "+
					"unless a sidecar listens there, clients cannot connect", s.Name, port, ports().Addresses())
			}
		}
		if problem != "" && !serves {
			broken[problem] = append(broken[problem], "Service "+s.Name)
		}
	}
	var failures []error
	for _, problem := range slices.Sorted(maps.Keys(broken)) {
		names := slices.Sorted(slices.Values(broken[problem]))
		failures = append(failures, wrongTargetPort.WithEach(names...).Errorf(names[0],
			"%s: %s, so clients cannot connect", strings.Join(names, ", "), problem))
	}
	return errors.Join(failures...), hidden
}

// activeServiceSelects reports a Service with the name of Vault's active Service that discovery ignored because of its
// selector. If Vault has no other client Service, ACT-02 reports that.
func activeServiceSelects(t *target.Target, services []corev1.Service, pod labels.Set) error {
	name := t.StatefulSet + t.Deployment + activeSuffix
	i := slices.IndexFunc(services, func(s corev1.Service) bool { return s.Name == name })
	if i < 0 || len(t.ClientServices) == 0 {
		return nil
	}
	selector := services[i].Spec.Selector
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		have, fixed := pod[key]
		switch value := selector[key]; {
		case fixed && have != value:
			return selectsNoPod.Errorf("Service "+name,
				"the selector of Service %s has %s=%s, but the Vault pods have %s=%s, so it has no endpoints", name, key, value, key, have)
		case (key == target.ActiveLabel || key == "openbao-active") && value != "true":
			return selectsNoPod.Errorf("Service "+name,
				"the selector of Service %s has %s=%s, but the active pod gets the value \"true\", so clients never reach it",
				name, key, value)
		}
	}
	return nil
}

// declaredClients follows the clients in the manifests to Vault's listener.
func declaredClients(ctx context.Context, r *conformance.Case) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	clients := append(start.OtherClients(ctx, r.Target), start.OwnClients(podspec.Main, podspec.PostStart, podspec.PreStop)...)
	return start.CheckClients(ctx, r.Target, r.Traits, clients).RecordAll(r)
}
