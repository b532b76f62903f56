package lint

import (
	"slices"
	"strings"
	"testing"
)

func TestClientsWithoutACA(t *testing.T) {
	object := func(version, kind, spec string) []string {
		spec = strings.ReplaceAll(spec, "URL", "'https://vault-active.vault.svc:8200'")
		return withObjects("{apiVersion: " + version + ", kind: " + kind + ", metadata: {name: web}, spec: {" + spec + "}}")
	}
	store := func(kind, more string) []string {
		return object("external-secrets.io/v1", kind, "provider: {vault: {server: URL"+more+"}}")
	}
	connection := func(more string) []string {
		return object("secrets.hashicorp.com/v1beta1", "VaultConnection", "address: URL, "+more)
	}
	class := func(more string) []string {
		return object("secrets-store.csi.x-k8s.io/v1", "SecretProviderClass", "parameters: {vaultAddress: URL"+more+"}")
	}
	issuer := func(more string) []string {
		return object("cert-manager.io/v1", "ClusterIssuer", "vault: {server: URL"+more+"}")
	}
	injected := func(annotation, variable string) []string {
		return slices.Concat(injector(1, "{name: AGENT_INJECT_VAULT_ADDR, value: 'https://vault-active.vault.svc:8200'}"+variable),
			object("apps/v1", "Deployment", "template: {metadata: {annotations: {vault.hashicorp.com/agent-inject: 'true'"+annotation+"}}}"))
	}
	controller := object("apps/v1", "Deployment", "template: {spec: {containers: [{name: a, image: ghcr.io/external-secrets/external-secrets, "+
		"volumeMounts: [{name: ca, mountPath: /etc/ssl/certs}]}]}}")
	runSeverityCases(t, "ACT-03", map[string]severityCase{
		"SecretStore":          {store("SecretStore", ""), "warning SecretStore vault/web: it sets no caProvider"},
		"ClusterSecretStore":   {store("ClusterSecretStore", ", caBundle: ''"), "warning no caProvider"},
		"caProvider":           {edits: store("SecretStore", ", caProvider: {type: Secret, name: ca}")},
		"CA in the controller": {edits: slices.Concat(store("SecretStore", ""), controller)},
		"a public name":        {edits: object("external-secrets.io/v1", "SecretStore", "provider: {vault: {server: 'https://vault.example.com'}}")},
		"VaultConnection":      {connection("skipTLSVerify: false"), "warning no caCertSecretRef"},
		"caCertSecretRef":      {edits: connection("caCertSecretRef: ca")},
		"no verification":      {edits: connection("skipTLSVerify: true")},
		"another server name":  {edits: connection("tlsServerName: vault.example.com")},
		"SecretProviderClass":  {class(""), "warning no vaultCACertPath"},
		"vaultCACertPath":      {edits: class(", vaultCACertPath: /ca.crt")},
		"ClusterIssuer":        {issuer(""), "warning no caBundleSecretRef"},
		"caBundle":             {edits: issuer(", caBundle: YQ==")},
		"an injected agent":    {injected("", ""), "warning Deployment vault/web: it sets no vault.hashicorp.com/ca-cert"},
		"ca-cert":              {edits: injected(", vault.hashicorp.com/ca-cert: /vault/tls/ca.crt", "")},
		"CA in the injector":   {edits: injected("", ", {name: AGENT_INJECT_VAULT_CACERT_BYTES, value: YQ==}")},
	})
}
