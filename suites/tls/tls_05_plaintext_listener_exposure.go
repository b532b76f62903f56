package tls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// plainExposed is accepted separately from the listener, because plain HTTP inside the cluster is the smaller risk.
var plainExposed = conformance.Cause{ID: plainListener.ID, Problem: "Vault's plain HTTP port is reachable from outside the cluster"}.Of("exposed")

// withExposure adds the Services and the routes that publish a plaintext listener to the failure that reports it.
func withExposure(ctx context.Context, r *conformance.Case, failure error) error {
	if !conformance.IsFailure(r.Proven(failure)) {
		return failure
	}
	discovered, routesErr := ingress.ToAnyPod(ctx, r.Target)
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err = cmp.Or(routesErr, err); err != nil {
		r.NotTested("could not check which Services and routes publish plain HTTP: %v", err)
		return failure
	}
	config, _ := start.Config().Parse() // the failure already shows one plaintext listener
	listeners := vaulthcl.TCPListeners(config.Listeners)
	isPlain := func(port int) bool {
		if !slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return l.Port == port }) {
			return r.Target.Plaintext && port == r.Target.Port()
		}
		return slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return l.Port == port && l.Plaintext && !l.Loopback })
	}
	errs := []error{failure}
	for _, s := range discovered.Services {
		for _, p := range s.Spec.Ports {
			port := podspec.Port(podspec.TargetOf(p), start.Spec.Containers...)
			if how := exposureOf(s); how != "" && isPlain(port) {
				errs = append(errs, plainExposed.With(fmt.Sprint(port, " ", how)).Errorf("Service "+s.Name,
					"Service %s (%s) publishes Vault's plain HTTP port %d outside the cluster", s.Name, how, port))
			}
		}
	}
	if !r.Target.Plaintext { // TLS-01 evaluates the routes
		return errors.Join(errs...)
	}
	for _, d := range discovered.Doors { // TLS-04 reports discovered.Plain
		cause := onRoute(plainExposed, d)
		cause.Legacy = true // an acceptance of the entire check covered the route, through TLS-01
		errs = append(errs, cause.Errorf(d.Object, "%s (host %q) routes outside clients to a Vault that serves plain HTTP", d.Object, d.Host))
	}
	for _, p := range discovered.Proxies {
		if !p.LoadBalancer {
			errs = append(errs, plainExposed.Errorf(p.Object, "%s routes outside clients to a Vault that serves plain HTTP", p.Object))
		}
	}
	return errors.Join(errs...)
}

// internalBalancer matches the annotations that keep a cloud load balancer in its private network, as name=value.
var internalBalancer = regexp.MustCompile(`(?i)(load-?balancer-internal|internal-load-?balancer)=(true|0\.0\.0\.0/0)$|load-?balancer.*=(internal|intranet)$`)

// exposureOf returns the settings that make a Service reachable from outside the cluster, or "" if it is not.
func exposureOf(s corev1.Service) string {
	var settings []string
	switch s.Spec.Type {
	case corev1.ServiceTypeNodePort:
		settings = []string{string(s.Spec.Type)}
	case corev1.ServiceTypeLoadBalancer:
		settings = append([]string{string(s.Spec.Type)}, slices.Sorted(slices.Values(s.Spec.LoadBalancerSourceRanges))...)
		for name, value := range s.Annotations {
			if internalBalancer.MatchString(name + "=" + value) {
				settings[0] = "internal LoadBalancer"
			}
		}
	}
	if len(s.Spec.ExternalIPs) > 0 {
		settings = append(settings, "externalIPs")
	}
	return strings.Join(settings, " ")
}
