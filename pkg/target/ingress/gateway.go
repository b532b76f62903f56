package ingress

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// GatewayGroup is the API group of the Gateway API.
const GatewayGroup = "gateway.networking.k8s.io"

// routeKind is a kind of Gateway API route, which attaches to listeners of one protocol.
type routeKind struct {
	name, resource string
	// protocol is the protocol of those listeners.
	protocol string
	versions []string // in order of preference
}

// routeKinds are the routes through which a gateway can serve Vault over TLS. TLSRoute was in alpha for years; with
// HTTPRoute, the gateway terminates TLS.
var routeKinds = []routeKind{
	{"TLSRoute", "tlsroutes", "TLS", []string{"v1", "v1alpha3", "v1alpha2"}},
	{"HTTPRoute", "httproutes", "HTTPS", []string{"v1", "v1beta1"}},
}

// plainRoutes are the routes that send unencrypted connections to Vault. A route that only redirects has no backend,
// so it is not included.
var plainRoutes = routeKind{"HTTPRoute", "httproutes", "HTTP", []string{"v1", "v1beta1"}}

func (f *finder) findGatewayRoutes(ctx context.Context) (err error) {
	for _, kind := range routeKinds {
		routes, err := f.routes(ctx, kind)
		if err := f.lacks(kind.name, err); err != nil {
			return err
		}
		f.found.Doors = append(f.found.Doors, routes...)
	}
	f.found.Plain, err = f.routes(ctx, plainRoutes)
	if apierrors.IsNotFound(err) { // it was already recorded
		return nil
	}
	return f.lacks(plainRoutes.name, err)
}

// routes returns the Doors for the routes of one kind. It returns a NotFound error if the cluster does not serve it.
func (f *finder) routes(ctx context.Context, kind routeKind) ([]Route, error) {
	list, err := f.listRoutes(ctx, kind)
	if err != nil {
		return nil, err
	}
	var routes []Route
	for i := range list.Items {
		more, err := f.route(ctx, kind, &list.Items[i])
		if err != nil {
			return nil, err
		}
		routes = append(routes, more...)
	}
	return routes, nil
}

func (f *finder) listRoutes(ctx context.Context, kind routeKind) (list *unstructured.UnstructuredList, err error) {
	for _, version := range kind.versions {
		list, err = kube.ListPaged(ctx, f.dynamic.Resource(schema.GroupVersionResource{Group: GatewayGroup, Version: version, Resource: kind.resource}).List, metav1.ListOptions{})
		if err == nil {
			return list, nil
		}
		if !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("listing %ss: %w", kind.name, err)
		}
	}
	return nil, fmt.Errorf("the cluster does not serve this resource (%s): %w", GatewayGroup, err)
}

// listener is a gateway listener to which a route is attached.
type listener struct {
	host        string
	passthrough bool
	secrets     []string
	way         routeAccess
}

// route returns a Route for each listener and host name of a Gateway API route to Vault.
func (f *finder) route(ctx context.Context, kind routeKind, route *unstructured.Unstructured) ([]Route, error) {
	paths, backends := f.pathsToVault(route)
	if len(paths) == 0 {
		return nil, nil
	}
	names, _, _ := unstructured.NestedStringSlice(route.Object, "spec", "hostnames")
	var routes []Route
	for _, parent := range kube.Items(route.Object, "spec", "parentRefs") {
		listeners, err := f.listeners(ctx, parent, route.GetNamespace(), kind.protocol)
		if err != nil {
			return nil, err
		}
		for _, l := range listeners {
			hosts := names
			if len(hosts) == 0 {
				hosts = []string{l.host}
			}
			for _, host := range hosts {
				d := Route{
					Object: kind.name + " " + route.GetNamespace() + "/" + route.GetName(), Namespace: route.GetNamespace(),
					Host: host, AnyDepth: true, Passthrough: l.passthrough, Secrets: l.secrets, Backends: backends,
					Paths: paths, Parent: orDefault(parent, "name", ""), BackendTLS: l.passthrough, Certain: l.passthrough,
				}
				if err := f.addEntries(ctx, &d, l.way); err != nil {
					return nil, err
				}
				routes = append(routes, d)
			}
		}
	}
	return routes, nil
}

func (f *finder) pathsToVault(route *unstructured.Unstructured) (paths []string, backends []Backend) {
	for _, rule := range kube.Items(route.Object, "spec", "rules") {
		toVault := false
		for _, ref := range kube.Items(rule, "backendRefs") {
			namespace, name := orDefault(ref, "namespace", route.GetNamespace()), orDefault(ref, "name", "")
			if f.portLeadsToVault(namespace, name, portOf(ref["port"])) {
				toVault, backends = true, append(backends, f.backend(namespace, name, portOf(ref["port"]))...)
			}
		}
		if !toVault {
			continue
		}
		matches := kube.Items(rule, "matches")
		for _, match := range matches {
			path, _, _ := unstructured.NestedString(match, "path", "value")
			paths = append(paths, path)
		}
		if len(matches) == 0 {
			paths = append(paths, "")
		}
	}
	return paths, backends
}

// listeners returns the listeners of a route's parent that use the route's protocol. It returns none if the parent is
// missing or is not a Gateway.
func (f *finder) listeners(ctx context.Context, parent map[string]any, namespace, protocol string) ([]listener, error) {
	if orDefault(parent, "kind", "Gateway") != "Gateway" {
		return nil, nil
	}
	namespace = orDefault(parent, "namespace", namespace)
	gateway, err := f.dynamic.Resource(gatewayResource("gateways")).Namespace(namespace).Get(ctx, orDefault(parent, "name", ""), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading a Gateway in namespace %s: %w", namespace, err)
	}
	w, err := f.gatewayAccess(ctx, gateway)
	if err != nil {
		return nil, err
	}
	var all []listener
	for _, entry := range kube.Items(gateway.Object, "spec", "listeners") {
		if !attached(parent, entry, protocol) {
			continue
		}
		tls, _ := entry["tls"].(map[string]any)
		l := listener{host: orDefault(entry, "hostname", ""), passthrough: protocol == "TLS" && tls["mode"] == "Passthrough", way: w}
		l.way.port = number(entry["port"])
		for _, ref := range kube.Items(tls, "certificateRefs") {
			l.secrets = append(l.secrets, orDefault(ref, "namespace", namespace)+"/"+orDefault(ref, "name", ""))
		}
		all = append(all, l)
	}
	return all, nil
}

// attached reports whether a parent reference selects a listener that uses the route's protocol.
func attached(parent, listener map[string]any, protocol string) bool {
	section, port := orDefault(parent, "sectionName", ""), number(parent["port"])
	return orDefault(listener, "protocol", "") == protocol &&
		(section == "" || section == orDefault(listener, "name", "")) &&
		(port == 0 || port == number(listener["port"]))
}

// gatewayAccess returns how a gateway is reached, or the zero value if its class does not exist.
func (f *finder) gatewayAccess(ctx context.Context, gateway *unstructured.Unstructured) (routeAccess, error) {
	className, _, _ := unstructured.NestedString(gateway.Object, "spec", "gatewayClassName")
	class, err := f.dynamic.Resource(gatewayResource("gatewayclasses")).Get(ctx, className, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return routeAccess{}, nil
	}
	if err != nil {
		return routeAccess{}, fmt.Errorf("reading GatewayClass %s of Gateway %s/%s: %w", className, gateway.GetNamespace(), gateway.GetName(), err)
	}
	var w routeAccess
	w.controller, _, _ = unstructured.NestedString(class.Object, "spec", "controllerName")
	for _, address := range kube.Items(gateway.Object, "status", "addresses") {
		if value := orDefault(address, "value", ""); value != "" && !slices.Contains(w.addresses, value) {
			w.addresses = append(w.addresses, value)
		}
	}
	return w, nil
}

func gatewayResource(kind string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: GatewayGroup, Version: "v1", Resource: kind}
}

func orDefault(object map[string]any, key, otherwise string) string {
	if value, ok := object[key].(string); ok && value != "" {
		return value
	}
	return otherwise
}

// number converts a decoded JSON number to an int. It returns 0 for any other value.
func number(value any) int {
	switch n := value.(type) {
	case int64:
		return int(n)
	case float64:
		return int(n)
	}
	return 0
}
