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
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/ingress"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/podports"
)

var (
	wrongTargetPort = conformance.Cause{
		ID: "wrong-target-port", Risk: conformance.RiskOutage,
		Problem: "A Service does not lead to Vault's API port",
		Fix:     "Set targetPort to the port of Vault's listener, or to its name in the pod template.",
	}
	selectsNoPod = conformance.Cause{
		ID: "selector-matches-no-pod", Risk: conformance.RiskOutage,
		Problem: "The active Service can never have an endpoint",
		Fix:     `Select only labels of the pod template, and the active label with the value "true".`,
	}
	selectsOtherPods = conformance.Cause{
		ID: "selector-matches-other-pods", Risk: conformance.RiskOutage,
		Problem: "A Service for Vault also routes to other pods",
		Fix:     "Add a label that only the Vault pods have to the Service's selector.",
	}
	wrongBackendPort = conformance.Cause{
		ID: "wrong-backend-port", Risk: conformance.RiskOutage,
		Problem: "An Ingress names a port that Vault's Service lacks",
		Fix:     "Use the number or the name of the Service's port for Vault's API.",
	}
)

// leadToAPIPort reports the client Services that have no port for Vault's API, and one on which nothing serves clients.
// hidden explains why a port could not be evaluated.
func leadToAPIPort(ctx context.Context, r *conformance.Case, services []corev1.Service, spec corev1.PodSpec) (failure, hidden error) {
	containers := slices.Concat(spec.Containers, spec.InitContainers)
	ports := sync.OnceValue(func() podports.Pod {
		return podports.Of(conformance.Observe(nextstart.ReadManifests(ctx, r.Target)), r.Traits.Mesh != "")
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
			case ports().Use(port) == podports.API:
				serves = true
			case ports().Use(port) == podports.Unknown:
				hidden = ports().Hidden
			case problem != "":
			case ports().Use(port) == podports.Closed, ports().Use(port) == podports.Cluster && int(p.Port) == r.Target.Port():
				problem = fmt.Sprintf("port %d has the targetPort %s, but Vault's API listens on %s",
					p.Port, to.String(), ports().Addresses())
			case ports().Use(port) == podports.Undeclared && s.Name == r.Target.ActiveService:
				r.Warn("Service %s has the targetPort %d, which no sidecar declares, and Vault listens on %s: "+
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

// declaredRouting finds in manifests what ACT-02 and TLS-01 observe on a cluster: endpoints that are not Vault, and an
// Ingress without a backend.
func declaredRouting(ctx context.Context, t *target.Target) error {
	services, err := listServices(ctx, t)
	conformance.Prepare(err)
	deployments := conformance.Observe(t.Client.AppsV1().Deployments(t.Namespace).List(ctx, metav1.ListOptions{}))
	ingresses := conformance.Observe(t.Client.NetworkingV1().Ingresses(t.Namespace).List(ctx, metav1.ListOptions{}))
	var failures []error
	for _, s := range services {
		if !slices.Contains(t.ClientServices, s.Name) {
			continue
		}
		for _, d := range deployments.Items {
			// A pod is an endpoint of a named port only if it declares that name.
			receivesRequests := slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
				return podspec.Port(podspec.TargetOf(p), d.Spec.Template.Spec.Containers...) == t.Port()
			})
			hasPods := d.Spec.Replicas == nil || *d.Spec.Replicas > 0
			if d.Name != t.Deployment && hasPods && kube.ServiceSelects(&s, d.Spec.Template.Labels) && receivesRequests {
				failures = append(failures, selectsOtherPods.Of(d.Name).Errorf("Service "+s.Name,
					"the selector of Service %s also matches the pods of Deployment %s, so some requests for Vault go to them",
					s.Name, d.Name))
			}
		}
		for _, in := range ingresses.Items {
			if port := missingBackendPort(in, s); port != "" {
				failures = append(failures, wrongBackendPort.With(s.Name+":"+port).Errorf("Ingress "+in.Name,
					"Ingress %s has a backend with the port %s, which Service %s does not have, so its clients cannot reach Vault",
					in.Name, port, s.Name))
			}
		}
	}
	return errors.Join(failures...)
}

// missingBackendPort returns a port of a Service that an Ingress names and the Service lacks, or "".
func missingBackendPort(in networkingv1.Ingress, s corev1.Service) string {
	backends := []*networkingv1.IngressBackend{in.Spec.DefaultBackend}
	for _, rule := range in.Spec.Rules {
		if rule.HTTP != nil {
			for _, path := range rule.HTTP.Paths {
				backends = append(backends, &path.Backend)
			}
		}
	}
	for _, b := range backends {
		if b == nil || b.Service == nil || b.Service.Name != s.Name {
			continue
		}
		// ingress-nginx also accepts the targetPort, and the AWS controller takes the backend use-annotation from an annotation.
		want := b.Service.Port
		hasName := func(p corev1.ServicePort) bool { return p.Name == want.Name || p.TargetPort.StrVal == want.Name }
		hasNumber := func(p corev1.ServicePort) bool { return p.Port == want.Number || p.TargetPort.IntVal == want.Number }
		switch {
		case want.Name == "use-annotation":
		case want.Name != "" && !slices.ContainsFunc(s.Spec.Ports, hasName):
			return want.Name
		case want.Number != 0 && !slices.ContainsFunc(s.Spec.Ports, hasNumber):
			return fmt.Sprint(want.Number)
		}
	}
	return ""
}

// declaredClients follows the routes and the clients in the manifests to Vault's listener.
func declaredClients(ctx context.Context, r *conformance.Case) error {
	t := r.Target
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	clients := append(start.OtherClients(ctx, t), start.OwnClients(podspec.Main, podspec.PostStart, podspec.PreStop)...)
	hasPolicy := len(nextstart.List[struct{}](ctx, r.Target.Client, "gateway.networking.k8s.io", "", "backendtlspolicies")) > 0
	for _, d := range conformance.Observe(ingress.ToAnyPod(ctx, t)).Doors {
		if t.Plaintext && d.Passthrough && !d.Certain && d.Parent == "" {
			continue // an unknown controller may ignore the annotation, and TLS-05 reports this route
		}
		// Only Gateway API routes match any depth.
		route := nextstart.Client{Object: d.Object, Certain: d.Certain, Exact: true, TLS: d.BackendTLS || hasPolicy && d.AnyDepth}
		if d.Passthrough {
			route.ServerName = d.Name()
		}
		clients = append(clients, route)
	}
	return start.CheckClients(ctx, t, r.Traits, clients).RecordAll(r)
}
