package routing

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

var bypassesActive = conformance.Cause{ID: "route-bypasses-active-service", Risk: conformance.RiskOutage}

// routesOf finds the routes to Vault once per run. A missing permission only hides some kinds of them.
func routesOf(ctx context.Context, r *conformance.Case) ingress.Ways {
	name, find := "routes to Vault", ingress.To // the documented roles cannot list the other kinds
	if r.Target.InManifests() {
		name, find = "routes to any pod", ingress.ToAnyPod
	}
	ways, err := conformance.Share(ctx, r, name, func(ctx context.Context) (ingress.Ways, error) { return find(ctx, r.Target) })
	if target.Denied(err) || len(ways.Hidden) > 0 {
		r.Omit("the routes that the kubeconfig user may not read")
	} else {
		r.Unchecked("the routes to Vault", err)
	}
	return ways
}

// warnOfBypasses warns about the routes and the load balancers that lead to standbys, although a Service for the active
// pod exists. That is intended where standbys serve reads.
func warnOfBypasses(ctx context.Context, r *conformance.Case) {
	t, traits := r.Target, r.Traits
	if !traits.ActiveRoute || traits.OnlyActiveReady || traits.StandbyReads || target.IsEnterprise(traits.Version) {
		return
	}
	template := conformance.Observe(t.Template(ctx))
	services := conformance.Observe(t.Services(ctx))
	leadsToStandbys := func(name string) bool {
		return slices.ContainsFunc(services, func(s corev1.Service) bool {
			standby := labels.Merge(template.Labels, labels.Set{t.ActiveLabel: "false"})
			// The active Service cannot replace one that leads to a proxy in the pods.
			return s.Name == name && kube.ServiceSelects(&s, standby) && receivesRequests(t, s, template.Spec)
		})
	}
	cause := bypassesActive
	cause.Fix = "Route external clients to Service " + t.ActiveService + "."
	const effect = "so standbys get requests that they must forward or redirect, and a redirect can loop"
	routes := routesOf(ctx, r)
	for _, route := range slices.Concat(routes.Doors, routes.Plain) {
		other := func(b ingress.Backend) bool { return !leadsToStandbys(b.Service) }
		if len(route.Backends) > 0 && !slices.ContainsFunc(route.Backends, other) {
			r.WarnOf(cause, "%s has the backend %s instead of Service %s, "+effect,
				route.Object, route.Backends[0].Service, t.ActiveService)
		}
	}
	// HashiCorp's chart gives all of its Services the same type.
	balancers := slices.DeleteFunc(slices.Clone(services), func(s corev1.Service) bool {
		return s.Spec.Type != corev1.ServiceTypeLoadBalancer || !slices.Contains(t.ClientServices, s.Name) ||
			slices.Contains(uiServices(services, t.ClientServices), s.Name)
	})
	if len(balancers) > 0 && !slices.ContainsFunc(balancers, func(s corev1.Service) bool { return !leadsToStandbys(s.Name) }) {
		r.WarnOf(cause, "Service %s of type LoadBalancer is not limited to the active pod, "+effect, balancers[0].Name)
	}
}
