package failedrequests

import (
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// advice is the test or the review of the fix of some checks.
type advice struct {
	checks string
	// breaks quotes, from the first sentence of the check's Fix, what following it can break. Otherwise harmless has the
	// reason why it breaks nothing.
	breaks, harmless string
	// commands follows the vault commands, and manifest the Example. A row with neither is only reviewed.
	commands *commands
	manifest *fragment
	// elsewhere is why an Example that is no kubectl command is not followed here.
	elsewhere string
}

const (
	onlyInvestigates = "it only asks for an investigation"
	onlyAdds         = "it adds something that Vault and its clients do not depend on"
	restoresState    = "it restores what is already broken"
	onlyTheUnsealer  = "it changes only how the unsealer or the sidecar handles a failure"
	onlyAtNextStart  = "it changes how the next process starts or stops, and not the data"
	fasterElections  = "it shortens the election timeout to the value that Vault recommends for production"
)

// Anchors in the valid manifests.
const (
	podLabels     = "app.kubernetes.io/name: vault, component: server"
	lastSetting   = `    service_registration "kubernetes" {}` + "\n"
	multiplier    = "      performance_multiplier = 1\n"
	listenerFiles = `      tls_cert_file = "/vault/tls/tls.crt"` + "\n"
)

var allAdvice = []advice{
	{checks: "ACT-01", breaks: "does not start", manifest: &fragment{from: lastSetting}},
	{checks: "ACT-02", breaks: "no endpoint", manifest: &fragment{
		from:   `  selector: {` + podLabels + `, vault-active: "true"}` + "\n",
		broken: "  selector: {" + podLabels + "}\n",
		fixed:  "  EXAMPLE\n    app.kubernetes.io/name: vault\n    component: server\n",
	}},
	{checks: "ACT-03", harmless: "a finding names an unsealer that uses the Service", manifest: &fragment{
		from: "  publishNotReadyAddresses: false\n", broken: "  publishNotReadyAddresses: true\n",
	}},
	{checks: "ACT-04 ACT-11", harmless: onlyInvestigates},
	{checks: "ACT-05 ACT-06 ACT-07 ACT-08 ACT-09 ACT-10", harmless: onlyAdds},
	{checks: "ACT-12", harmless: "it changes only the client", elsewhere: "it is Go code for a client"},

	{checks: "BOOT-01", breaks: "its data is deleted", commands: removeDeadPeer},
	{checks: "BOOT-02 BOOT-04 BOOT-05 BOOT-06 BOOT-14 BOOT-15 BOOT-16", harmless: onlyTheUnsealer},
	{checks: "BOOT-07", breaks: "the leases that it created", commands: revokeStoredRoot},
	{checks: "BOOT-08", breaks: "child tokens", commands: revokeRootAsOrphan},
	{checks: "BOOT-08", breaks: "child tokens", commands: revokeRootByAccessor},
	{checks: "BOOT-08", breaks: "child tokens", commands: revokeOwnRoot},
	{checks: "BOOT-08", breaks: "child tokens", commands: tidyTokens},
	{checks: "BOOT-09", breaks: "locked out"},
	{checks: "BOOT-10 BOOT-11", harmless: restoresState},
	{checks: "BOOT-12", harmless: onlyInvestigates},
	{checks: "BOOT-13", breaks: "stays sealed"},

	{checks: "ISO-01", breaks: "stays Pending", manifest: &fragment{from: "      nodeSelector:", to: "      affinity:"}},
	{checks: "ISO-02", breaks: "stays Pending", manifest: &fragment{from: "      affinity:", to: "      topologySpread"}},
	{checks: "ISO-03", breaks: "stays Pending", manifest: &fragment{from: "      topologySpread", to: "      securityContext:"}},
	{checks: "ISO-04", breaks: "rejected at its next start", manifest: &fragment{
		from: "      securityContext: {runAsNonRoot", to: "      containers:", only: "of the pod",
	}},
	{checks: "ISO-04", breaks: "rejected at its next start", manifest: &fragment{
		from: "          securityContext: {allow", to: "          resources:", only: "of each container",
	}},
	{checks: "ISO-05", breaks: "blocks every client", manifest: &fragment{
		from: "  policyTypes: [Ingress, Egress]", to: "  egress:", broken: "  policyTypes: [Egress]\n",
		fixed: "  policyTypes: [Egress]\n", object: "networking.k8s.io/v1",
	}},
	{checks: "ISO-06", breaks: "Secrets engines, auth methods and audit devices fail"},
	{checks: "ISO-07", breaks: "loses its other permissions", manifest: ownRole()},
	{checks: "ISO-07", breaks: "loses its other permissions", manifest: ownRole(withAutoJoin...)},
	{checks: "ISO-08", breaks: "does not start", manifest: &fragment{
		from: "          command: [vault, server", to: "          securityContext:", unseen: true,
	}},
	{checks: "ISO-09", breaks: "blocks every eviction", manifest: &fragment{
		from: "apiVersion: policy/v1", to: "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy", object: "policy/v1",
	}},
	{checks: "ISO-10", breaks: "no longer send signals", manifest: &fragment{
		from:   "      containers:\n",
		broken: "      shareProcessNamespace: true\n" + withSidecar, fixed: "      EXAMPLE\n" + withSidecar,
	}},
	{checks: "ISO-11", breaks: "stay sealed", commands: replaceStoredKeys},
	{checks: "ISO-12", breaks: "can no longer log in", commands: bindOpenRole},
	{checks: "ISO-13", harmless: "the credential stays the same", manifest: &fragment{
		from: "          env:\n", broken: "          env:\n            - {name: VAULT_TOKEN, value: hunter2}\n",
		edits: []string{
			`seal "awskms" {}`, `seal "transit" { address = "https://192.0.2.2:8200" }`,
			", {port: 443}", "", "{port: 6443}", "{port: 6443}, {port: 8200}",
		},
	}},

	{checks: "OPS-01", harmless: "the first device is standard output, which cannot fill up", commands: enableDevices},
	{checks: "OPS-02", breaks: "refuses all requests", commands: enableDevices},
	{checks: "OPS-03", breaks: "copies of them stop working"},
	{checks: "OPS-06 OPS-15 OPS-16", harmless: onlyAdds},
	{checks: "OPS-05", breaks: "loses Vault's metrics", manifest: &fragment{
		from:   listenerFiles,
		broken: listenerFiles + "      telemetry { unauthenticated_metrics_access = true }\n",
		fixed:  listenerFiles + "      EXAMPLE\n",
	}},
	{checks: "OPS-07 OPS-30 OPS-34", harmless: onlyInvestigates},
	{checks: "OPS-08", harmless: "it changes only the log", manifest: &fragment{
		from: lastSetting, broken: lastSetting + `    log_level = "trace"` + "\n", fixed: lastSetting + "    EXAMPLE\n",
	}},
	{checks: "OPS-09", breaks: "returns sealed"},
	{checks: "OPS-10", breaks: "takes it out of the cluster", commands: removeDeadPeer},
	{checks: "OPS-11", breaks: "clients reject", manifest: &fragment{
		from: "            - {name: VAULT_API_ADDR", to: "            - {name: VAULT_CACERT", without: "env:", fixed: "          EXAMPLE\n",
		broken: `            - {name: VAULT_CLUSTER_ADDR, value: "https://vault-0.vault-internal:8201"}` + "\n",
	}},
	{checks: "OPS-12", harmless: onlyAtNextStart, manifest: &fragment{
		from:   "          readinessProbe:\n",
		broken: "          livenessProbe: {httpGet: {scheme: HTTPS, path: /v1/sys/health, port: 8200}}\n          readinessProbe:\n",
		fixed:  "          EXAMPLE\n          readinessProbe:\n",
	}},
	{checks: "OPS-13", breaks: "fails when the shorter TTL ends", commands: shortenTTL},
	{checks: "OPS-14", breaks: "fails when the shorter TTL ends"},
	{checks: "OPS-17 OPS-18 OPS-22 OPS-23 OPS-24 OPS-25 OPS-27 OPS-31 OPS-36", harmless: restoresState},
	{checks: "OPS-19", breaks: "does not unseal"},
	{checks: "OPS-20", breaks: "quorum"},
	{checks: "OPS-21", breaks: "deletes the data"},
	{checks: "OPS-26", harmless: "only a pod with an empty volume joins", manifest: &fragment{
		from: "      retry_join {", to: "    }\n    seal", broken: `      retry_join { leader_api_addr = "https://vault-0.vault-internal:8300" }` + "\n",
		edits: []string{"/vault/tls", "/vault/userconfig/vault-tls"},
	}},
	{checks: "OPS-28", breaks: "every login fails", commands: dropForeignCA},
	{checks: "OPS-29", breaks: "while the injector is down", elsewhere: "package chart renders its values"},
	{checks: "OPS-32", breaks: "unless its consumer renews it", commands: replaceExpiringToken},
	{checks: "OPS-33", breaks: "Clients reject"},
	{checks: "OPS-35", harmless: "the leases have expired", commands: revokeIrrevocableLease},
	{checks: "OPS-37", harmless: onlyAtNextStart, manifest: &fragment{
		from: "          command: [vault, server", to: "          securityContext:",
		broken: `          command: [sh, -c, "vault server -config=/vault/config; echo stopped"]` + "\n",
		fixed:  `          command: [sh, -c, "EXAMPLE"]` + "\n",
	}},
	{checks: "OPS-38", harmless: onlyAdds, commands: enableDevices},
	{checks: "OPS-38", harmless: onlyAdds, commands: enableSecondDevice},
	{checks: "OPS-39", breaks: "every login fails", commands: dropReviewerToken},

	{checks: "REH-01 REH-02 REH-03 REH-04", harmless: onlyInvestigates},
	{checks: "REH-05 REH-06 REH-07 RES-08 RES-09 RES-14 RES-16", harmless: onlyTheUnsealer},

	{checks: "RES-01 RES-02 RES-05", harmless: fasterElections, manifest: &fragment{
		from: multiplier, without: `storage "raft" {`, reportedBy: "OPS-21",
	}},
	{checks: "RES-04 RES-06", harmless: fasterElections},
	{checks: "RES-03 RES-11 RES-12 RES-15", harmless: onlyAdds},
	{checks: "RES-07 RES-10 RES-13", harmless: onlyInvestigates},
	{checks: "RES-17", harmless: "it kills only a Vault that no longer serves"},

	{checks: "TEN-01 TEN-02", breaks: "no longer log in"},
	{checks: "TEN-03 TEN-04 TEN-05 TEN-07 TEN-09", harmless: "it removes only access that the Terraform module does not grant"},
	{checks: "TEN-06 TEN-08", harmless: onlyAdds},
	{checks: "TEN-11 TEN-13", harmless: onlyInvestigates},
	{checks: "TEN-12", harmless: restoresState},

	{checks: "TLS-01", breaks: "reject it", manifest: &fragment{
		from: "  annotations: {nginx", to: "spec:", fixed: "  annotations:\n    EXAMPLE\n",
		broken: "  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}\n",
	}},
	{checks: "TLS-02", breaks: "default certificate"},
	{checks: "TLS-03", breaks: "no longer reach Vault"},
	{checks: "TLS-04", breaks: "can then fail"},
	{checks: "TLS-05", breaks: "then fails", manifest: &fragment{
		from: `    listener "tcp" {`, to: `    storage "raft"`, broken: `    listener "tcp" { address = "[::]:8200" tls_disable = true }` + "\n",
	}},
	{checks: "TLS-06", breaks: "no longer connect"},
	{checks: "TLS-07", harmless: "the certificate only gains names", manifest: &fragment{
		from: "            - {name: VAULT_API_ADDR", to: "            - {name: VAULT_CLUSTER_ADDR", without: "env:", fixed: "          EXAMPLE\n",
		unseen: true,
	}},
	{checks: "TLS-08", breaks: "never becomes Ready", manifest: &fragment{
		from:   "            exec: {command: [vault, status]}\n",
		broken: "            exec: {command: [vault, status, -tls-skip-verify]}\n", fixed: "            exec:\n              EXAMPLE\n",
	}},
	{checks: "TLS-09", harmless: restoresState},
	{checks: "TLS-10 TLS-11", harmless: onlyAdds},
	{checks: "TLS-12", harmless: "Vault already serves only HTTPS", manifest: &fragment{
		from: listenerFiles, without: `listener "tcp" {`, fixed: listenerFiles + "    EXAMPLE\n",
		broken: listenerFiles + `      custom_response_headers { "default" = { "Strict-Transport-Security" = ["max-age=60"] } }` + "\n",
	}},
}

const withSidecar = `      containers:
        - {name: bootstrap, image: sidecar, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}
`

var withAutoJoin = []string{
	`leader_api_addr = "https://vault-internal:8200"`,
	`auto_join = "provider=k8s namespace=vault" leader_tls_servername = "vault"`,
}

// ownRole replaces the Role of HashiCorp's chart.
func ownRole(edits ...string) *fragment {
	return &fragment{
		from: "rules:\n  - {apiGroups", to: "---", edits: edits,
		broken: `rules: [{apiGroups: [""], resources: [pods], verbs: [get, watch, list, update, patch]}]` + "\n",
	}
}

// TestAdvice requires a row for every check, and follows the advice that can be followed without a cluster.
func TestAdvice(t *testing.T) {
	checks := map[string]conformance.Check{}
	for _, c := range conformance.Checks() {
		checks[c.ID] = c
		t.Run("review/"+c.ID, func(t *testing.T) { review(t, c) })
	}
	each := func(follow func(id string, a advice)) {
		for _, a := range allAdvice {
			for id := range strings.FieldsSeq(a.checks) {
				NewWithT(t).Expect(checks).To(HaveKey(id))
				follow(id, a)
			}
		}
	}
	each(func(id string, a advice) {
		if a.manifest != nil {
			t.Run("lint/"+id, func(t *testing.T) { a.manifest.follow(t, checks[id]) })
		}
	})
	t.Run("kubectl", testKubectlNamesItsContext)
	t.Run("vault", func(t *testing.T) {
		testprogram.Integration(t)
		v, complete := startLiveVault(t), true
		each(func(id string, a advice) {
			if a.commands == nil {
				return
			}
			followed := false
			t.Run(id+"/"+a.commands.name, func(t *testing.T) {
				a.commands.follow(t, v, checks[id])
				followed = true
			})
			complete = complete && followed
		})
		if complete { // -run may select fewer
			testEveryCommandRan(t, v.ran)
		}
	})
}

// review verifies that the rows of a check leave out no part of its advice.
func review(t *testing.T, c conformance.Check) {
	g := NewWithT(t)
	rows := slices.DeleteFunc(slices.Clone(allAdvice), func(a advice) bool { return !slices.Contains(strings.Fields(a.checks), c.ID) })
	g.Expect(rows).NotTo(BeEmpty(), "add a row to allAdvice")
	firstSentence, _, _ := strings.Cut(c.Remediation.Fix, ". ")
	for _, a := range rows {
		g.Expect(a.breaks == "").NotTo(Equal(a.harmless == ""), "set either breaks or harmless")
		g.Expect(firstSentence).To(ContainSubstring(a.breaks), "a fix first says what it breaks")
	}
	if len(runnable(c.Remediation.Fix+"\n"+c.Remediation.Example)) > 0 {
		g.Expect(slices.ContainsFunc(rows, func(a advice) bool { return a.commands != nil })).
			To(BeTrue(), "the advice has a vault command: set commands")
	}
	if withoutCommands(c.Remediation.Example) != "" {
		g.Expect(slices.ContainsFunc(rows, func(a advice) bool { return a.manifest != nil || a.elsewhere != "" })).
			To(BeTrue(), "the Example has a manifest: set manifest")
	}
}
