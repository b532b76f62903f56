package ingress

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

const gatewayObjects = `
- {apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: traefik}, spec: {controllerName: traefik.io/gateway-controller}}
- apiVersion: gateway.networking.k8s.io/v1
  kind: Gateway
  metadata: {namespace: ingress, name: edge}
  spec:
    gatewayClassName: traefik
    listeners:
      - {name: web, protocol: HTTP, port: 8000}
      - {name: vault, protocol: TLS, port: 8443, hostname: gate.example.org, tls: {mode: MODE}}
      - {name: shop, protocol: TLS, port: 9443, tls: {mode: Terminate, certificateRefs: [{name: shop}]}}
- apiVersion: gateway.networking.k8s.io/v1
  kind: TLSRoute
  metadata: {namespace: vault, name: vault}
  spec:
    hostnames: [vault.example.org]
    parentRefs: [{namespace: ingress, name: PARENT, sectionName: vault}, {kind: Service, name: mesh}]
    rules: [{backendRefs: [{name: vault-active, port: 8200}]}]
`

func TestRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		mode, parent string
		edit         func(string) string
		want         func([]Route) bool
	}{
		"passes TLS through": {"Passthrough", "edge", nil, func(d []Route) bool {
			return len(d) == 1 && d[0].Passthrough && d[0].AnyDepth && d[0].Host == "vault.example.org" && len(d[0].Entries) == 1 && len(d[0].Secrets) == 0
		}},
		"has an HTTPS listener": {"Terminate", "edge", strings.NewReplacer("kind: TLSRoute", "kind: HTTPRoute", "protocol: TLS, port: 8443", "protocol: HTTPS, port: 8443").Replace, func(d []Route) bool {
			return len(d) == 1 && d[0].Object == "HTTPRoute vault/vault" && !d[0].Passthrough && d[0].AnyDepth && d[0].Host == "vault.example.org" && len(d[0].Entries) == 1
		}},
		"is for HTTP, of a listener for TLS": {"Terminate", "edge", strings.NewReplacer("kind: TLSRoute", "kind: HTTPRoute").Replace, func(d []Route) bool { return len(d) == 0 }},
		"terminates TLS":                     {"Terminate", "edge", nil, func(d []Route) bool { return len(d) == 1 && !d[0].Passthrough }},
		"has no gateway":                     {"Passthrough", "gone", nil, func(d []Route) bool { return len(d) == 0 }},
		"names no section": {"Passthrough", "edge", func(s string) string { return strings.Replace(s, ", sectionName: vault", "", 1) }, func(d []Route) bool {
			return len(d) == 2 && slices.ContainsFunc(d, func(d Route) bool { return slices.Equal(d.Secrets, []string{"ingress/shop"}) })
		}},
		"names no host": {"Passthrough", "edge", func(s string) string { return strings.Replace(s, "hostnames: [vault.example.org]", "", 1) }, func(d []Route) bool {
			return len(d) == 1 && d[0].Host == "gate.example.org"
		}},
		"has an unknown class": {"Passthrough", "edge", func(s string) string {
			return strings.Replace(s, "gatewayClassName: traefik", "gatewayClassName: gone", 1)
		}, func(d []Route) bool {
			return len(d) == 1 && len(d[0].Entries) == 0
		}},
		"leads elsewhere": {"Passthrough", "edge", func(s string) string { return strings.Replace(s, "vault-active", "shop", 1) }, func(d []Route) bool { return len(d) == 0 }},
	} {
		text := strings.NewReplacer("MODE", c.mode, "PARENT", c.parent).Replace(gatewayObjects)
		if c.edit != nil {
			text = c.edit(text)
		}
		if routes := routesIn(t, []runtime.Object{controllerPod("ingress", "traefik")}, objectsIn(t, text)...); !c.want(routes) {
			t.Errorf("a route that %s: found %+v", name, routes)
		}
	}
}

// A route from a plain HTTP listener to Vault is reported in Plain, not in Doors.
func TestPlainRoutes(t *testing.T) {
	for listener, want := range map[string]int{"web": 1, "vault": 0} {
		text := strings.NewReplacer("kind: TLSRoute", "kind: HTTPRoute", "sectionName: vault", "sectionName: "+listener, "PARENT", "edge", "MODE", "Passthrough").Replace(gatewayObjects)
		discovered := clusterOf(t, nil, objectsIn(t, text)...).discover(t)
		if len(discovered.Plain) != want || len(discovered.Doors) != 0 {
			t.Errorf("a route at listener %s: %d plain and %d TLS routes, want %d and none", listener, len(discovered.Plain), len(discovered.Doors), want)
		}
	}
}

func objectsIn(t *testing.T, text string) []*unstructured.Unstructured {
	t.Helper()
	var raw []map[string]any
	if err := yaml.Unmarshal([]byte(text), &raw); err != nil {
		t.Fatal(err)
	}
	var objects []*unstructured.Unstructured
	for _, r := range raw {
		objects = append(objects, &unstructured.Unstructured{Object: r})
	}
	return objects
}
