package lint

import "testing"

func TestConnectionsThroughAnHTTPProxy(t *testing.T) {
	const proxy = "http://user:secret@192.0.2.9:443"
	except := func(names string) []string {
		return append(withVariables("HTTPS_PROXY", proxy, "no_proxy", names), "//vault-internal", "//vault-0.vault-internal")
	}
	runSeverityCases(t, "OPS-18", map[string]severityCase{
		"no exceptions":     {withVariables("HTTPS_PROXY", proxy), "warning variable HTTPS_PROXY: Vault connects to vault-internal"},
		"lowercase":         {withVariables("https_proxy", proxy), "warning NO_PROXY"},
		"a short peer name": {except(".svc,.cluster.local,10.0.0.0/8"), "warning vault-0.vault-internal"},
		"the peers":         {edits: except(".vault-internal, .svc")},
		"everything":        {edits: except("*")},
		"a placeholder":     {edits: except("${EXCEPTIONS}")},
		"another scheme":    {edits: withVariables("HTTP_PROXY", proxy)},
		"unknown variables": {edits: append(withVariables("HTTPS_PROXY", proxy), firstEnv, "          envFrom: [{secretRef: {name: more}}]\n"+firstEnv)},
		"the API server":    {append(withVariables("HTTPS_PROXY", proxy), "//vault-internal:8200", "//vault.example.com"), "warning kubernetes.default.svc"},
		"a transit Vault": {
			append(except(".vault-internal"), sealWith(`seal "transit" { address = "https://vault.keys.svc:8200" }`, "VAULT_TOKEN", "a")...),
			"warning vault.keys.svc",
		},
	})
}
