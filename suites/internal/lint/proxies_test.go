package lint

import (
	"slices"
	"testing"
)

func TestProxyWithoutTLSServesPlaintext(t *testing.T) {
	const http, https = "{port: {protocol: HTTP}, hosts: ['*/*.example.com']}", "{port: {protocol: HTTPS}, hosts: ['*']}"
	istio := func(gateways, servers string) []string {
		return slices.Concat(customRoute("networking.istio.io", "Gateway", "servers: ["+servers+"]"),
			customRoute("networking.istio.io", "VirtualService",
				"hosts: [v.example.com], gateways: ["+gateways+"], http: [{route: [{destination: {host: vault-active}}]}]"))
	}
	contour := func(tls string) []string {
		return customRoute("projectcontour.io", "HTTPProxy", "virtualhost: {"+tls+"}, routes: [{services: [{name: vault-active}]}]")
	}
	for name, c := range map[string]struct {
		edits  []string
		failed string
	}{
		"only HTTP":          {istio("web, mesh", http), "TLS-04"},
		"only HTTPS":         {istio("vault/web", https), "TLS-01"},
		"both":               {istio("web", http+", "+https), "TLS-01, TLS-04"},
		"redirect":           {istio("web", "{port: {protocol: HTTP}, hosts: ['*'], tls: {httpsRedirect: true}}, "+https), "TLS-01"},
		"HTTP for others":    {istio("web", "{port: {protocol: HTTP}, hosts: [shop.example.com]}, "+https), "TLS-01"},
		"Gateway elsewhere":  {istio("edge/web", http), "TLS-01"},
		"one more elsewhere": {istio("web, edge/web", http), "TLS-01, TLS-04"},
		"Contour":            {contour("fqdn: v.example.com"), "TLS-04"},
		"Contour with TLS":   {contour("tls: {secretName: web}"), "TLS-01"},
		"NGINX":              {customRoute("k8s.nginx.org", "VirtualServer", "upstreams: [{service: vault-active}]"), "TLS-04"},
	} {
		result := run(t, edited(t, c.edits...), Options{})
		if got := idsOf(result.checksWith(Failed)); got != c.failed {
			t.Errorf("%s: %q failed, want %q:%s", name, got, c.failed, describe(result.Findings))
		}
	}
}
