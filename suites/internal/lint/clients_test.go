package lint

import (
	"slices"
	"strings"
	"testing"
)

func withIngress(class, annotations string) []string {
	return []string{"nginx.ingress.kubernetes.io/" + passthrough, annotations, "  rules:\n    - host", "  ingressClassName: " + class + "\n  rules:\n    - host"}
}

const reencrypted = "nginx.ingress.kubernetes.io/backend-protocol: HTTPS"

func TestRemovedBackendProtocolFailsDespiteAcceptedTermination(t *testing.T) {
	base := edited(t, withIngress("nginx", reencrypted)...)
	opts := Options{Base: parse(t, base), Accepted: recordedFindings(t, base)}
	if result := run(t, base, opts); result.Verdict != Passed {
		t.Fatalf("the base fails:%s", describe(result.Findings))
	}
	result := run(t, edited(t, withIngress("nginx", "")...), opts)
	wantMessage(t, result, Error, "ACT-03", "Ingress vault/vault: it connects with the scheme HTTP,")
	wantNote(t, result, "1 introduced by this change")
}

func TestClientsAndRoutesThatCannotConnect(t *testing.T) {
	and := slices.Concat[[]string]
	route := func(termination string) []string {
		return customRoute("route.openshift.io", "Route", "host: v.example.com, to: {name: vault-active}, tls: {termination: "+termination+"}")
	}
	job := func(address, more string) []string {
		return initJob("env: [{name: VAULT_ADDR, value: '" + address + "'}]" + more)
	}
	store := func(namespace, address string) []string {
		return withObjects("{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: store, namespace: " + namespace + "}, " +
			"spec: {provider: {vault: {server: '" + address + "'}}}}")
	}
	certificate := withCertificate(`"*.vault-internal", vault-active`)
	// want is the severity and a part of the message of the only finding of ACT-03.
	for name, c := range map[string]struct {
		edits []string
		want  string
	}{
		"TLS to a plaintext Vault":  {and(withoutTLS(), withIngress("nginx", reencrypted)), "error uses plain HTTP"},
		"plaintext on both sides":   {edits: and(withoutTLS(), withIngress("nginx", ""))},
		"AWS load balancer":         {withIngress("alb", ""), "error uses TLS"},
		"F5 NGINX":                  {edits: withIngress("nginx", "nginx.org/ssl-services: vault-active")},
		"snippet":                   {withIngress("nginx", "nginx.ingress.kubernetes.io/server-snippet: a"), "warning uses TLS"},
		"unknown controller":        {withIngress("edge", ""), "warning uses TLS"},
		"service mesh":              {and(istioNamespace, withIngress("nginx", "")), "warning uses TLS"},
		"passthrough to plaintext":  {and(withoutTLS(), withIngress("nginx", "nginx.ingress.kubernetes.io/"+passthrough)), "warning uses plain HTTP"},
		"default class":             {[]string{"ssl-passthrough", "ssl-redirect"}, "error uses TLS"},
		"edge Route":                {route("edge"), "error uses TLS"},
		"reencrypting Route":        {edits: and(certificate, route("reencrypt"))},
		"host not in Certificate":   {and(certificate, route("passthrough")), "error the name v.example.com"},
		"HTTPRoute":                 {withObjects(httpRoute), "warning uses TLS"},
		"HTTPRoute with policy":     {edits: and(withObjects(httpRoute), customRoute("gateway.networking.k8s.io", "BackendTLSPolicy", ""))},
		"working client":            {edits: and(certificate, job("https://vault-active:8200", ""))},
		"wrong scheme":              {job("http://vault-0.vault-internal:8200", ""), "error Job vault/setup: it connects with the scheme HTTP,"},
		"address in the command":    {job("http://vault-active:8200", ", args: [status, -address=https://vault-active:8200]"), "warning uses TLS"},
		"wrong port":                {store("web", "https://vault-active.vault.svc"), "error has no port 443"},
		"absent Service":            {store("web", "https://vault.vault.svc:8200"), "warning does not exist"},
		"name not in Certificate":   {and(certificate, store("web", "https://vault-active.vault:8200")), "warning the name vault-active.vault"},
		"other server name":         {edits: and(certificate, job("https://vault-active.vault:8200", ", args: [-tls-server-name=vault-active]"))},
		"short name in another one": {edits: store("web", "http://vault-active:8200")},
		"another Vault":             {edits: and(store("web", "http://vault-active.test.svc:8200"), job("http://vault.example.org", ""))},
	} {
		found := slices.DeleteFunc(run(t, edited(t, c.edits...), Options{}).Findings, func(f Finding) bool { return f.Check != "ACT-03" })
		severity, text, wanted := strings.Cut(c.want, " ")
		if !wanted && len(found) > 0 || wanted && (len(found) != 1 || string(found[0].Severity) != severity || !strings.Contains(found[0].Message, text)) {
			t.Errorf("%s: want %q, got:%s", name, c.want, describe(found))
		}
	}
}
