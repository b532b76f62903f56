package ingress

import (
	"slices"
	"strings"
	"testing"
)

const openShiftRoute = `
- apiVersion: route.openshift.io/v1
  kind: Route
  metadata: {namespace: vault, name: vault}
  spec: {host: vault.apps.example.org, to: {kind: Service, name: vault-active}, port: {targetPort: 8200}, tls: {termination: passthrough}}
`

func TestRoutesOfOpenShift(t *testing.T) {
	for name, c := range map[string]struct {
		from, to      string
		routes, plain int
		want          func(Route) bool
	}{
		"passes TLS through": {"", "", 1, 0, func(d Route) bool {
			return d.Passthrough && d.Foreign && d.Host == "vault.apps.example.org" && d.Object == "Route vault/vault" && len(d.Entries) == 1 && len(d.Secrets) == 0
		}},
		"terminates TLS": {"termination: passthrough", "termination: reencrypt, externalCertificate: {name: keys}", 1, 0, func(d Route) bool {
			return !d.Passthrough && slices.Equal(d.Secrets, []string{"vault/keys"})
		}},
		"has no TLS":                        {", tls: {termination: passthrough}", "", 0, 1, nil},
		"has another backend":               {"vault-active", "shop", 0, 0, nil},
		"has Vault as an alternate backend": {"to: {kind: Service, name: vault-active}", "to: {kind: Service, name: shop}, alternateBackends: [{kind: Service, name: vault-active}]", 1, 0, nil},
	} {
		discovered := clusterOf(t, nil, objectsIn(t, strings.Replace(openShiftRoute, c.from, c.to, 1))...).discover(t)
		if len(discovered.Doors) != c.routes || len(discovered.Plain) != c.plain || c.want != nil && !c.want(discovered.Doors[0]) {
			t.Errorf("a Route that %s: found %+v", name, discovered)
		}
	}
}
