package ingress

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// A proxy that is configured with its own resources may be able to read every token, so it must be reported.
func TestProxiesWithCustomResources(t *testing.T) {
	const traefik, istio, contour, nginx = "traefik.io/v1", "networking.istio.io/v1", "projectcontour.io/v1", "k8s.nginx.org/v1"
	for name, c := range map[string]struct {
		api, resource, kind, namespace, spec string
		want                                 bool
	}{
		"Traefik":                          {traefik, "ingressroutes", "IngressRoute", "vault", "{routes: [{match: 'Host(`v.example.org`)', services: [{name: vault-active, port: 8200}]}]}", true},
		"Traefik, by TCP":                  {traefik, "ingressroutetcps", "IngressRouteTCP", "web", "{routes: [{services: [{name: vault-active, namespace: vault}]}], tls: {passthrough: true}}", true},
		"Traefik, weighted":                {traefik, "traefikservices", "TraefikService", "vault", "{weighted: {services: [{name: vault-active, weight: 1}]}}", true},
		"Traefik, elsewhere":               {traefik, "ingressroutes", "IngressRoute", "web", "{routes: [{services: [{name: vault-active}]}]}", false},
		"Traefik, by a middleware's name":  {traefik, "ingressroutes", "IngressRoute", "vault", "{routes: [{middlewares: [{name: vault-active}], services: [{name: shop}]}]}", false},
		"Traefik, by a service of its own": {traefik, "ingressroutes", "IngressRoute", "vault", "{routes: [{services: [{kind: TraefikService, name: vault-active}]}]}", false},
		"Istio":                            {istio, "virtualservices", "VirtualService", "web", "{hosts: [v.example.org], gateways: [edge], http: [{route: [{destination: {host: vault-active.vault.svc.cluster.local}}]}]}", true},
		"Istio, by TLS":                    {istio, "virtualservices", "VirtualService", "vault", "{hosts: [v.example.org], gateways: [edge, mesh], tls: [{route: [{destination: {host: vault-active}}]}]}", true},
		"Istio, for another":               {istio, "virtualservices", "VirtualService", "vault", "{http: [{route: [{destination: {host: vault-active}}]}]}", true},
		"Istio, within the mesh":           {istio, "virtualservices", "VirtualService", "vault", "{hosts: [vault-active], http: [{route: [{destination: {host: vault-active}}]}]}", false},
		"Contour":                          {contour, "httpproxies", "HTTPProxy", "vault", "{virtualhost: {fqdn: v.example.org, tls: {passthrough: true}}, tcpproxy: {services: [{name: vault-active, port: 8200}]}}", true},
		"NGINX":                            {nginx, "virtualservers", "VirtualServer", "vault", "{host: v.example.org, upstreams: [{name: v, service: vault-active, port: 8200}]}", true},
		"NGINX, across namespaces":         {nginx, "transportservers", "TransportServer", "web", "{upstreams: [{name: v, service: vault/vault-active}]}", true},
		"NGINX, by an upstream's name":     {nginx, "virtualservers", "VirtualServer", "vault", "{upstreams: [{name: vault-active, service: shop}]}", false},
	} {
		in := clusterOf(t, nil)
		in.client.Resources = []*metav1.APIResourceList{{GroupVersion: c.api}, {GroupVersion: "apps/v1"}}
		object := objectsIn(t, "- {apiVersion: "+c.api+", kind: "+c.kind+", metadata: {namespace: "+c.namespace+", name: way}, spec: "+c.spec+"}")[0]
		if err := in.dynamic.Tracker().Create(object.GroupVersionKind().GroupVersion().WithResource(c.resource), object, c.namespace); err != nil {
			t.Fatal(err)
		}
		discovered := in.discover(t)
		if got := strings.Join(discovered.Unnamed, "; "); c.want != strings.HasPrefix(got, c.kind+" "+c.namespace+"/way (") || !c.want && got != "" {
			t.Errorf("%s: %q, want it found: %t", name, got, c.want)
		}
		if len(discovered.Doors) > 0 || len(discovered.Hidden) > 0 {
			t.Errorf("%s: unexpectedly found %+v", name, discovered)
		}
	}
}

// Listing a kind without permission is forbidden whether or not the cluster serves it.
func TestForbiddenProxyResources(t *testing.T) {
	for _, served := range []bool{true, false} {
		in := clusterOf(t, nil)
		refuse(&in.dynamic.Fake, "virtualservices", apierrors.NewForbidden(schema.GroupResource{}, "", nil))
		if served {
			in.client.Resources = []*metav1.APIResourceList{{GroupVersion: "networking.istio.io/v1"}}
		}
		if hidden := in.discover(t).Hidden; served != (len(hidden) == 1 && strings.HasPrefix(hidden[0], "virtualservices.networking.istio.io: ")) {
			t.Errorf("with Istio in the cluster %t: %q are hidden", served, hidden)
		}
	}
}
