package routing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// This file follows the Ingresses, the routes and the load balancers in front of Vault's Services to its listener.

var (
	proxyProtocolMismatch = conformance.Cause{ID: "proxy-protocol-mismatch", Risk: conformance.RiskOutage}
	balancerScheme        = conformance.Cause{
		ID: "load-balancer-protocol", Risk: conformance.RiskOutage,
		Fix: "Set the load balancer's backend-protocol annotation to the protocol of Vault's listener.",
	}
	missingBackend = conformance.Cause{
		ID: "backend-service-missing", Risk: conformance.RiskOutage, Fix: "Use one of Vault's Services as the backend.",
	}
)

// entrances are the ways in which external clients reach Vault's Services.
type entrances struct {
	*conformance.Case
	start    *nextstart.Start
	ports    nextstart.Ports
	services []corev1.Service
	routes   []ingress.Route
}

func checkEntrances(ctx context.Context, r *conformance.Case, services []corev1.Service) error {
	ways := routesOf(ctx, r)
	e := entrances{Case: r, services: services, routes: slices.Concat(ways.Doors, ways.Plain)}
	e.warnOfMissingBackends(ctx)
	isBalancer := func(s corev1.Service) bool { return s.Spec.Type == corev1.ServiceTypeLoadBalancer }
	if len(e.routes) == 0 && !slices.ContainsFunc(services, isBalancer) {
		return nil
	}
	e.start = conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	e.ports = nextstart.PortsOf(e.start, r.Traits.Mesh != "")
	if failed := nextstart.RequestFailure(e.ports.Hidden); !target.Denied(failed) { // most roles may not read Secrets
		r.Unchecked("the listener behind the routes", failed)
	}
	e.warnOfBalancers()
	return errors.Join(e.checkBackendPorts(), e.checkSchemes(ctx, ways.Doors))
}

// podPort returns the port of Vault's pods to which a port of a Service leads.
func (e entrances) podPort(p corev1.ServicePort) int {
	return podspec.Port(podspec.TargetOf(p), slices.Concat(e.start.Spec.Containers, e.start.Spec.InitContainers)...)
}

// checkBackendPorts reports the routes that name a port which the Service lacks, or which leads to the cluster port.
func (e entrances) checkBackendPorts() error {
	var failures []error
	for _, route := range e.routes {
		for _, b := range route.Backends {
			i := slices.IndexFunc(e.services, func(s corev1.Service) bool { return s.Name == b.Service })
			// The AWS controller takes the backend use-annotation from an annotation.
			if i < 0 || b.Port == "" || b.Port == "use-annotation" {
				continue
			}
			cause := wrongBackendPort.With(b.Service + ":" + b.Port)
			const text = "%s has a backend with the port %s, which %s, so its clients cannot reach Vault"
			switch port, found := b.PortIn(e.services[i]); {
			case !found:
				failures = append(failures, cause.Errorf(route.Object, text, route.Object, b.Port, "Service "+b.Service+" does not have"))
			case e.ports.Use(e.podPort(port)) == nextstart.ClusterPort && e.hasAPIPort(e.services[i]):
				failures = append(failures, cause.Errorf(route.Object, text, route.Object, b.Port, "leads to Vault's cluster port"))
			case route.ProxyProtocol != "":
				e.warnOfProxyHeader(route.Object, route.ProxyProtocol, port)
			}
		}
	}
	return errors.Join(failures...)
}

// hasAPIPort reports whether a port of a Service leads to a listener. leadToAPIPort reports one without.
func (e entrances) hasAPIPort(s corev1.Service) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return e.ports.Use(e.podPort(p)) == nextstart.APIPort })
}

// checkSchemes compares the protocol of each route with the listener's. On a cluster, it leaves those whose controller
// has more settings to TLS-01, which connects to them.
func (e entrances) checkSchemes(ctx context.Context, routes []ingress.Route) error {
	t := e.Target
	hasPolicy := t.InManifests() && len(nextstart.List[struct{}](ctx, t.Client, "gateway.networking.k8s.io", "", "backendtlspolicies")) > 0
	var clients []nextstart.Client
	for _, d := range routes {
		// An unknown controller may ignore the passthrough annotation, and TLS-05 reports this route.
		if !d.Certain && (!t.InManifests() || t.Plaintext && d.Passthrough && d.Parent == "") {
			continue
		}
		// Only Gateway API routes match any depth.
		route := nextstart.Client{Object: d.Object, Certain: d.Certain, Exact: true, TLS: d.BackendTLS || hasPolicy && d.AnyDepth}
		if d.Passthrough {
			route.ServerName = d.Name()
		}
		clients = append(clients, route)
	}
	return e.start.CheckClients(ctx, t, e.Traits, clients).RecordAll(e.Case)
}

// listener returns the listener to which a port of a Service leads, unless a mesh proxy receives the connections first.
func (e entrances) listener(p corev1.ServicePort) (vaulthcl.Listener, bool) {
	l, found := e.ports.Listener(e.podPort(p), false)
	return l, found && e.Traits.Mesh == "" && e.ports.Hidden == nil
}

const proxyBehavior = "proxy_protocol_behavior"

// warnOfProxyHeader warns about a PROXY protocol header that the listener takes for the start of a request.
func (e entrances) warnOfProxyHeader(object, annotation string, p corev1.ServicePort) {
	if l, found := e.listener(p); found && !l.Has(proxyBehavior) {
		cause := proxyProtocolMismatch
		cause.Fix = `Remove the annotation, or set proxy_protocol_behavior = "allow_authorized" and the proxy's addresses in the listener.`
		e.WarnOf(cause, "%s sends PROXY protocol headers (annotation %s), but the listener on port %d has no %s, "+
			"so these connections fail", object, annotation, l.Port, proxyBehavior)
	}
}

// warnOfBalancers only warns, because an annotation has no effect with another provider.
func (e entrances) warnOfBalancers() {
	for _, s := range e.services {
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer || !slices.Contains(e.Target.ClientServices, s.Name) {
			continue
		}
		for _, p := range s.Spec.Ports {
			l, found := e.listener(p)
			if !found {
				continue
			}
			object := "the load balancer of Service " + s.Name
			if annotation := ingress.ProxyProtocolOf(s, p); annotation != "" {
				e.warnOfProxyHeader(object, annotation, p)
			} else if l.Has(proxyBehavior) {
				cause := proxyProtocolMismatch
				cause.Risk, cause.Fix = conformance.RiskSafeguard, "Enable the PROXY protocol on the load balancer, or remove "+proxyBehavior+"."
				e.WarnOf(cause, "the listener on port %d has %s, but no annotation makes %s send PROXY protocol headers, "+
					"so Vault does not learn its clients' addresses, and a client may forge one",
					l.Port, proxyBehavior, object)
			}
			if usesTLS, known := ingress.BalancerTLS(s, p); known && usesTLS == l.Plaintext {
				e.WarnOf(balancerScheme, "%s terminates TLS and connects %s, but the listener on port %d expects the opposite, "+
					"so these connections fail",
					object, map[bool]string{true: "with TLS", false: "without TLS"}[usesTLS], l.Port)
			}
		}
	}
}

// warnOfMissingBackends warns about an Ingress for a Service that the common charts would create, but that does not exist.
func (e entrances) warnOfMissingBackends(ctx context.Context) {
	t := e.Target
	list, err := t.Client.NetworkingV1().Ingresses(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		if !target.Denied(err) {
			e.Unchecked("the backends of the Ingresses", err)
		}
		return
	}
	for _, in := range list.Items {
		backends := []*networkingv1.IngressBackend{in.Spec.DefaultBackend}
		for _, rule := range in.Spec.Rules {
			for _, p := range cmp.Or(rule.HTTP, &networkingv1.HTTPIngressRuleValue{}).Paths {
				backends = append(backends, &p.Backend)
			}
		}
		for _, b := range backends {
			if b == nil || b.Service == nil || len(t.ClientServices) == 0 { // ACT-02 reports a Vault without a Service
				continue
			}
			suffix, ofVault := strings.CutPrefix(b.Service.Name, t.StatefulSet+t.Deployment)
			exists := slices.ContainsFunc(e.services, func(s corev1.Service) bool { return s.Name == b.Service.Name })
			if ofVault && !exists && slices.Contains([]string{"", activeSuffix, "-standby", "-ui"}, suffix) {
				e.WarnOf(missingBackend, "Ingress %s has the backend %s, but no such Service was found, so its clients cannot reach Vault",
					in.Name, b.Service.Name)
			}
		}
	}
}
