package ingress

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Proxy is a load balancer or a custom resource that routes to Vault, and whose host names are unknown.
type Proxy struct {
	// Object is as in [Route]. LoadBalancer is true if it is a Service.
	Object       string
	LoadBalancer bool
	// Terminates is true if the object shows that the proxy decrypts the requests, and Plain if it accepts plain HTTP.
	Terminates, Plain bool
}

// proxyKind is a proxy-specific custom resource that routes clients to Services.
type proxyKind struct {
	group, resource string
	// backends is the field, at any depth, that holds the backends. service is the backend field that names a Service.
	backends, service string
}

var proxyKinds = []proxyKind{
	{"traefik.io", "ingressroutes", "services", "name"},
	{"traefik.io", "ingressroutetcps", "services", "name"},
	{"traefik.io", "traefikservices", "services", "name"},
	{"traefik.containo.us", "ingressroutes", "services", "name"}, // Traefik 2
	{"traefik.containo.us", "ingressroutetcps", "services", "name"},
	{"traefik.containo.us", "traefikservices", "services", "name"},
	{istioGroup, "virtualservices", "destination", "host"},
	{"projectcontour.io", "httpproxies", "services", "name"},
	{"k8s.nginx.org", "virtualservers", "upstreams", "service"},
	{"k8s.nginx.org", "virtualserverroutes", "upstreams", "service"},
	{"k8s.nginx.org", "transportservers", "upstreams", "service"},
}

const istioGroup = "networking.istio.io"

// findProxies finds the proxy-specific resources that route to Vault. Whether the proxy terminates TLS, and which host
// names it serves, depends on other resources, which are not read here.
func (f *finder) findProxies(ctx context.Context) error {
	// Listing a kind without permission is forbidden even if the kind does not exist, so use API discovery first.
	served, err := f.client.Discovery().ServerGroups()
	if err != nil {
		return fmt.Errorf("discovering the cluster's ingress APIs: %w", err)
	}
	var found []string
	for _, group := range served.Groups {
		for _, kind := range slices.Concat(proxyKinds, f.vault.moreKinds) {
			if kind.group != group.Name {
				continue
			}
			resource := schema.GroupVersionResource{Group: kind.group, Version: group.PreferredVersion.Version, Resource: kind.resource}
			list, err := kube.ListPaged(ctx, f.dynamic.Resource(resource).List, metav1.ListOptions{})
			if apierrors.IsNotFound(err) {
				continue // an older release of the proxy
			}
			if err != nil {
				if err := f.lacks(resource.GroupResource().String(), err); err != nil {
					return fmt.Errorf("listing %s: %w", resource.GroupResource(), err)
				}
				continue
			}
			for i := range list.Items {
				if o := &list.Items[i]; fromOutside(kind, o) && f.proxied(kind, o.GetNamespace(), o.Object["spec"]) {
					found = append(found, fmt.Sprintf("%s %s/%s (%s) routes to Vault", o.GetKind(), o.GetNamespace(), o.GetName(), kind.group))
					plain, secure := f.schemes(ctx, kind, o)
					reads := f.terminates(kind, o)
					f.found.Proxies = append(f.found.Proxies, Proxy{
						Object: o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName(), Terminates: reads && (secure || !plain), Plain: reads && plain,
					})
				}
			}
		}
	}
	slices.Sort(found)
	f.found.Unnamed = append(f.found.Unnamed, found...)
	return nil
}

// schemes reports whether an object is known to serve plain HTTP, and whether it may also serve TLS. Only [ToAnyPod]
// reads Istio's Gateways, because the documented roles cannot.
func (f *finder) schemes(ctx context.Context, kind proxyKind, object *unstructured.Unstructured) (plain, secure bool) {
	spec, _ := object.Object["spec"].(map[string]any)
	if kind.group != istioGroup || f.vault.moreKinds == nil {
		host, isRoot := spec["virtualhost"].(map[string]any)
		return isRoot && host["tls"] == nil || kind.resource == "virtualservers" && spec["tls"] == nil, false
	}
	hosts, _, _ := unstructured.NestedStringSlice(spec, "hosts")
	names, _, _ := unstructured.NestedStringSlice(spec, "gateways")
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "mesh" }) {
		namespace, name := path.Split(name)
		gateway, err := f.dynamic.Resource(object.GroupVersionKind().GroupVersion().WithResource("gateways")).
			Namespace(cmp.Or(strings.TrimSuffix(namespace, "/"), object.GetNamespace())).Get(ctx, name, metav1.GetOptions{})
		if err != nil { // a platform team usually defines it elsewhere, with TLS
			secure = true
			continue
		}
		for _, server := range kube.Items(gateway.Object, "spec", "servers") {
			protocol, _, _ := unstructured.NestedString(server, "port", "protocol")
			redirects, _, _ := unstructured.NestedBool(server, "tls", "httpsRedirect")
			patterns, _, _ := unstructured.NestedStringSlice(server, "hosts") // each may start with a namespace
			serves := slices.ContainsFunc(patterns, func(pattern string) bool {
				name := path.Base(pattern)
				return name == "*" || slices.Contains(hosts, "*") || slices.ContainsFunc(hosts, Route{Host: name, AnyDepth: true}.Serves)
			})
			isHTTP := strings.EqualFold(protocol, "HTTP")
			plain, secure = plain || serves && isHTTP && !redirects, secure || serves && !isHTTP
		}
	}
	return plain, secure
}

// terminates reports whether an object routes HTTP requests to Vault, or decrypts its connections.
func (f *finder) terminates(kind proxyKind, object *unstructured.Unstructured) bool {
	spec, _ := object.Object["spec"].(map[string]any)
	switch kind.resource {
	case "ingressroutes", "virtualservers", "virtualserverroutes":
		return true
	case "virtualservices":
		return f.proxied(kind, object.GetNamespace(), spec["http"])
	case "httpproxies":
		passthrough, _, _ := unstructured.NestedBool(spec, "virtualhost", "tls", "passthrough")
		return !passthrough && (spec["virtualhost"] != nil || spec["tcpproxy"] == nil)
	}
	tls, set := spec["tls"].(map[string]any)
	return set && tls["passthrough"] != true
}

// fromOutside reports whether an object serves clients outside a service mesh. For a VirtualService that depends on
// its gateways, unless it is a delegate, which has no hosts.
func fromOutside(kind proxyKind, object *unstructured.Unstructured) bool {
	if kind.group != istioGroup {
		return true
	}
	hosts, _, _ := unstructured.NestedStringSlice(object.Object, "spec", "hosts")
	gateways, _, _ := unstructured.NestedStringSlice(object.Object, "spec", "gateways")
	return len(hosts) == 0 || slices.ContainsFunc(gateways, func(g string) bool { return g != "mesh" })
}

// proxied reports whether a part of an object has a Vault Service among its backends.
func (f *finder) proxied(kind proxyKind, namespace string, part any) bool {
	switch part := part.(type) {
	case []any:
		return slices.ContainsFunc(part, func(one any) bool { return f.proxied(kind, namespace, one) })
	case map[string]any:
		for field, value := range part {
			if field == kind.backends && f.backed(kind, namespace, value) || f.proxied(kind, namespace, value) {
				return true
			}
		}
	}
	return false
}

// backed reports whether a backend, or any in a list of backends, is a Vault Service.
func (f *finder) backed(kind proxyKind, namespace string, backends any) bool {
	list, many := backends.([]any)
	if !many {
		list = []any{backends}
	}
	return slices.ContainsFunc(list, func(one any) bool {
		backend, _ := one.(map[string]any)
		if orDefault(backend, "kind", "Service") != "Service" {
			return false
		}
		in := orDefault(backend, "namespace", namespace)
		name := orDefault(backend, kind.service, "")
		if own, service, qualified := strings.Cut(name, "/"); qualified { // NGINX
			in, name = own, service
		}
		// Istio accepts the DNS name of a Service, or a prefix of it.
		if labels := strings.Split(name, "."); len(labels) > 1 {
			name, in = labels[0], labels[1]
		}
		port := backend["port"]
		if selector, ok := port.(map[string]any); ok { // Istio
			port = selector["number"]
		}
		return f.portLeadsToVault(in, name, fmt.Sprint(port))
	})
}
