package tls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// routesTo discovers the external routes to Vault, and records the resource types that could not be searched.
func routesTo(ctx context.Context, r *conformance.Case) (ingress.Ways, error) {
	discovered, err := ingress.To(ctx, r.Target)
	if len(r.Target.Ingress) > 0 {
		if omitted := uncoveredBalancers(discovered.Unnamed, r.Target.Ingress); omitted != "" {
			r.Omit("%s", omitted)
		}
		discovered.Unnamed = nil
	}
	discovered.Doors = withConfigured(discovered.Doors, r.Target.Ingress)
	for _, why := range discovered.Absent {
		r.Note("one type of ingress resource was not searched: %s", why)
	}
	for _, why := range discovered.Hidden {
		r.Unchecked("all routes to Vault", errors.New(why))
	}
	return discovered, err
}

// uncoveredBalancers describes the load balancers without a known host name that the target file cannot cover, because
// each of its entries reaches only one. It returns "" if the file has enough entries.
func uncoveredBalancers(unnamed []string, configured []target.FileIngress) string {
	if len(unnamed) <= len(configured) {
		return ""
	}
	return fmt.Sprintf("at least %d of these load balancers, because ingress in the target file has too few entries: %s",
		len(unnamed)-len(configured), strings.Join(unnamed, "; "))
}

// withConfigured adds the routes from the target file. Each replaces any discovered route for the same host that has
// no known entry point.
func withConfigured(routes []ingress.Route, all []target.FileIngress) []ingress.Route {
	for _, fromSpec := range all {
		routes = slices.DeleteFunc(routes, func(d ingress.Route) bool { return len(d.Entries) == 0 && d.Serves(fromSpec.Host) })
		routes = append(routes, ingress.Told(fromSpec.Host, fromSpec.Address))
	}
	return routes
}

// routesToDial returns the routes to Vault that a check may connect to. Its error is the check's result.
func routesToDial(ctx context.Context, r *conformance.Case) (routeSet, error) {
	discovered, err := routesTo(ctx, r)
	if err != nil {
		return routeSet{}, r.ObservationError(err)
	}
	return classifyRoutes(r, dialable(ctx, discovered, r.Target.Ingress))
}

// dialable removes the discovered addresses that must not be dialed. An address in the target file replaces them.
func dialable(ctx context.Context, discovered ingress.Ways, configured []target.FileIngress) ingress.Ways {
	all := ingress.Dialable(ctx, discovered.Doors)
	discovered.Doors = nil
	for _, d := range all {
		if len(d.NotDialed) > 0 && slices.ContainsFunc(configured, func(c target.FileIngress) bool { return d.Serves(c.Host) }) {
			d.NotDialed = nil
			if len(d.Entries) == 0 {
				continue
			}
		}
		discovered.Doors = append(discovered.Doors, d)
	}
	return discovered
}

// classifyRoutes classifies the discovered routes. If there are none, the error is the check's result.
func classifyRoutes(r *conformance.Case, discovered ingress.Ways) (routeSet, error) {
	if len(discovered.Doors) == 0 && len(discovered.Unnamed) > 0 {
		return routeSet{}, r.ObservationError(routeSet{unnamed: discovered.Unnamed}.all())
	}
	if len(discovered.Doors) == 0 {
		return routeSet{}, r.Skip("no Ingress, TLSRoute, HTTPRoute or Route points to a Vault Service in namespace %s (%s)", r.Target.Namespace, strings.Join(discovered.Absent, "; "))
	}
	found := sorted(discovered.Doors)
	found.unnamed = discovered.Unnamed
	return found, nil
}

// routeSet holds the routes to a target's Vault, grouped by whether they can be tested.
type routeSet struct {
	open []ingress.Route
	// closed are routes without a known controller. unnamed are load balancers whose public name is not known.
	closed, unnamed []string
	// notDialed describes the discovered addresses that were refused.
	notDialed []string
}

func sorted(all []ingress.Route) routeSet {
	var d routeSet
	for _, route := range all {
		name := fmt.Sprintf("%s (host %q)", route.Object, route.Host)
		for _, reason := range route.NotDialed {
			d.notDialed = append(d.notDialed, name+" was not checked: "+reason.Error())
		}
		switch {
		case len(route.Entries) > 0:
			d.open = append(d.open, route)
		case len(route.NotDialed) == 0:
			d.closed = append(d.closed, name)
		}
	}
	return d
}

// all returns an error that lists the routes that could not be tested, or nil if there are none. A check that found
// no problem with the other routes is then inconclusive.
func (d routeSet) all() error {
	var missing []error
	if len(d.closed) > 0 {
		missing = append(missing, fmt.Errorf("%s routes to Vault, but cannot be tested because no controller pod or public address was found: add its host and address under ingress in a target file, or delete it if no controller serves it", strings.Join(d.closed, " and ")))
	}
	for _, why := range d.notDialed {
		missing = append(missing, fmt.Errorf("%s; to test it, add its host and address under ingress in a target file", why))
	}
	for _, why := range d.unnamed {
		missing = append(missing, fmt.Errorf("%s, but the hostname that clients use is unknown: to test it, add its public host under ingress in a target file", why))
	}
	return errors.Join(missing...)
}

// isExternalPassthrough reports whether a route has a controller that Vault's operators cannot inspect, and nothing
// suggests that it holds a key: its pods are unknown, it passes TLS through, and it references no certificate.
func isExternalPassthrough(d ingress.Route) bool {
	return d.Foreign && len(d.Pods) == 0 && d.Passthrough && len(d.Secrets) == 0
}

// showPods explains how to make a controller's pods discoverable.
const showPods = "grant the kubeconfig user permission to list pods, and give the controller's pods the label " + target.NameLabel + " that its chart sets"

// through describes a route and one of its entry points in messages.
func through(d ingress.Route, e ingress.Entry) string {
	return fmt.Sprintf("%s (host %q, through %s)", d.Object, d.Host, e.Name)
}

// onRoute limits a cause to one host of a route, and to whether that host also serves plain HTTP.
func onRoute(cause conformance.Cause, d ingress.Route) conformance.Cause {
	if d.AllowsHTTP && !d.Passthrough {
		return cause.With("http://" + cmp.Or(d.Host, "*"))
	}
	return cause.With(cmp.Or(d.Host, "*"))
}

const noRoutes = "no Ingress, Gateway route or OpenShift Route in the manifests points to Vault"

// ofIngresses returns a static body that evaluates each declared route.
func ofIngresses(evaluate func(*conformance.Case, ingress.Route) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		discovered := conformance.Observe(ingress.ToAnyPod(ctx, r.Target))
		if len(discovered.Doors)+len(discovered.Plain) == 0 {
			return r.Skip(noRoutes)
		}
		var errs []error
		for _, d := range discovered.Doors {
			errs = append(errs, evaluate(r, d))
		}
		return errors.Join(errs...)
	}
}
