package ingress

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

var openShiftRoutes = schema.GroupVersionResource{Group: "route.openshift.io", Version: "v1", Resource: "routes"}

// findOpenShiftRoutes finds those to Vault, with and without TLS. The routers are dialed by the public host name, as
// clients do. Only OpenShift has Routes, so a missing API is not recorded in Ways.Absent.
func (f *finder) findOpenShiftRoutes(ctx context.Context) error {
	list, err := kube.ListPaged(ctx, f.dynamic.Resource(openShiftRoutes).List, metav1.ListOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return f.lacks("OpenShift's Route", fmt.Errorf("listing OpenShift Routes: %w", err))
	}
	for i := range list.Items {
		route := &list.Items[i]
		if !f.routeToVault(route) {
			continue
		}
		if d := f.convertRoute(route); d.Entries != nil {
			f.found.Doors = append(f.found.Doors, d)
		} else {
			f.found.Plain = append(f.found.Plain, d)
		}
	}
	return nil
}

func (f *finder) routeToVault(route *unstructured.Unstructured) bool {
	first, _, _ := unstructured.NestedMap(route.Object, "spec", "to")
	port, _, _ := unstructured.NestedString(route.Object, "spec", "port", "targetPort")
	for _, to := range append(kube.Items(route.Object, "spec", "alternateBackends"), first) {
		if orDefault(to, "kind", "Service") == "Service" && f.portLeadsToVault(route.GetNamespace(), orDefault(to, "name", ""), port) {
			return true
		}
	}
	return false
}

// convertRoute converts an OpenShift Route. One without TLS has no entries.
func (f *finder) convertRoute(route *unstructured.Unstructured) Route {
	host, _, _ := unstructured.NestedString(route.Object, "spec", "host")
	tls, secure, _ := unstructured.NestedMap(route.Object, "spec", "tls")
	d := Route{
		Object: "Route " + route.GetNamespace() + "/" + route.GetName(), Namespace: route.GetNamespace(),
		Host: host, Passthrough: tls["termination"] == "passthrough", Foreign: true,
		AllowsHTTP: tls["insecureEdgeTerminationPolicy"] == "Allow", BackendTLS: secure && tls["termination"] != "edge", Certain: true,
	}
	path, _, _ := unstructured.NestedString(route.Object, "spec", "path")
	d.Addresses, d.Paths = []string{host}, []string{path}
	service, _, _ := unstructured.NestedString(route.Object, "spec", "to", "name")
	port, _, _ := unstructured.NestedFieldNoCopy(route.Object, "spec", "port", "targetPort")
	d.Backends = f.backend(d.Namespace, service, portOf(port))
	if !secure {
		return d
	}
	if external, ok := tls["externalCertificate"].(map[string]any); ok {
		d.Secrets = append(d.Secrets, d.Namespace+"/"+orDefault(external, "name", ""))
	}
	d.Entries = []Entry{f.discoveredEntry(host, 0)}
	return d
}
