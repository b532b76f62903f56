//go:build e2e

package chart

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

const (
	raft           = "server: {ha: {enabled: true, raft: {enabled: true}}}"
	registration   = `service_registration "kubernetes" {}`
	plaintext      = "tls_disable = 1"
	ownCertificate = `tls_cert_file = "/tls/tls.crt" tls_key_file = "/tls/tls.key"`
	ownTLS         = `{global: {tlsDisable: false}, server: {extraEnvironmentVars: {VAULT_CACERT: /tls/ca.crt},
		volumes: [{name: tls, secret: {secretName: tls}}], volumeMounts: [{name: tls, mountPath: /tls}]}}`
	// ownRole lacks the permission to patch pods.
	ownRole = `{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: own},
		rules: [{apiGroups: [""], resources: [pods], verbs: [get], resourceNames: [store-vault-0]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: own}, roleRef: {kind: Role, name: own},
		subjects: [{kind: ServiceAccount, name: store-vault}]}`
)

func config(listener, storage, more string) string {
	const text = "listener \"tcp\" { address = \"[::]:8200\" %s }\nstorage \"raft\" { path = \"/vault/data\" %s }\n%s"
	return fmt.Sprintf("config: %q", fmt.Sprintf(text, listener, storage, more))
}

func raftConfig(listener, storage, more string) string {
	return "server: {ha: {raft: {" + config(listener, storage, more) + "}}}"
}

// setups are the files that a user starts with, and the findings that remain because they have only a description.
var setups = map[string]struct{ files, remaining []string }{
	"defaults": {files: []string{"{}"}},
	"Consul":   {files: []string{"server: {ha: {enabled: true}}"}},
	"Raft":     {files: []string{raft}},
	"dev": {[]string{"server: {dev: {enabled: true}}"}, []string{"OPS-21 dev-mode", "TLS-05 dev-mode", "OPS-29",
		"ISO-01 no-node-pool", "ISO-04 pod-not-restricted", "ISO-05 no-network-policy", "ISO-06 no-network-policy"}},
	"Raft without HA": {files: []string{"server: {ha: {raft: {enabled: true}}}"}},
	"HA without raft.enabled": {[]string{"server: {ha: {enabled: true, " + config(plaintext, "", registration) + "}}"},
		[]string{"OPS-21 data-in-pod"}},
	// lint cannot know the CA for retry_join.
	"TLS":     {[]string{raft, ownTLS, raftConfig(ownCertificate, "", registration)}, []string{"OPS-26"}},
	"ingress": {files: []string{raft, "server: {ingress: {enabled: true}}"}},
	"passthrough": {files: []string{raft,
		`server: {ingress: {enabled: true, annotations: {nginx.ingress.kubernetes.io/ssl-passthrough: "true"}}}`}},
	"OpenShift": {files: []string{raft, "{global: {openshift: true}, server: {route: {enabled: true}}}"}},
	"UI and four pods": {files: []string{raft, `{ui: {enabled: true, serviceType: LoadBalancer}, csi: {enabled: true},
		server: {ha: {replicas: 4}, networkPolicy: {enabled: true}, tolerations: [{key: spot, value: "yes"}]}}`}},
	"injectors": {[]string{"injector: {replicas: 2, leaderElector: {enabled: false}}"},
		[]string{"OPS-29 injector-without-leader"}},
	"unsafe settings": {files: []string{raft, `server: {ha: {replicas: 2}, logLevel: debug, affinity: "",
		livenessProbe: {enabled: true}, readinessProbe: {enabled: false},
		persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}`}},
	"own objects": {files: []string{raft, ownRole,
		"server: {serviceAccount: {serviceDiscovery: {enabled: false}}, ha: {disruptionBudget: {enabled: false}}}"}},
	"own variables": {files: []string{raft, `server: {extraEnvironmentVars:
		{VAULT_LOG_LEVEL: debug, VAULT_ADDR: "http://localhost:8200", VAULT_API_ADDR: "http://$(POD_IP):8200"}}`}},
	"own configuration": {files: []string{raft, raftConfig(plaintext,
		`retry_join { leader_api_addr = "http://store-vault-0.store-vault-internal.prod.svc:8200" }`,
		"disable_mlock = false\nlog_level = \"debug\"")}},
	"auto_join": {files: []string{raft, raftConfig(plaintext,
		`retry_join { auto_join = "provider=k8s namespace=prod" auto_join_scheme = "http" }`, registration)}},
	"sidecars and volumes": {files: []string{raft, `server: {shareProcessNamespace: true, auditStorage: {enabled: true},
		extraContainers: [{name: bootstrap, image: busybox}], extraInitContainers: [{name: init, image: busybox}],
		extraVolumes: [{type: secret, name: kms}], volumes: [{name: plugins, emptyDir: {}}],
		volumeMounts: [{name: plugins, mountPath: /plugins}]}`}},
	"root": {files: []string{`server: {statefulSet: {securityContext: {pod: {runAsUser: 0, runAsNonRoot: false},
		container: {privileged: true, runAsUser: 0, capabilities: {add: [IPC_LOCK]}}}}}`}},
}

// withheldTLSFix has the setups in which the sidecar of the TLS fix would add a finding, unless that check is fixed too.
var withheldTLSFix = map[string]string{"root": "ISO-04", "own_configuration": "ACT-01"}

func testFixes(t *testing.T) {
	// The generator looks up each check and cause that it fixes in its map of open findings.
	source := read(t, "../../chartfix/values.tmpl") + read(t, "../../chartfix/config.go")
	var fixable, exercised []string
	for _, m := range regexp.MustCompile(`(?:\.Open |open\[)"([^"]+)"`).FindAllStringSubmatch(source, -1) {
		fixable = append(fixable, m[1])
	}
	for name, setup := range setups {
		args := append(files(t, setup.files...), "--release", "store", "--namespace", "prod")
		initial := runLint(t, args...)
		exercised = append(exercised, strings.Fields(strings.Join(causes(initial), " "))...)
		t.Run(name, func(t *testing.T) { verifyFixes(t, args, initial, setup.remaining, fixable) })
	}
	NewWithT(t).Expect(fixable).NotTo(BeEmpty())
	NewWithT(t).Expect(without(fixable, exercised)).To(BeEmpty(), "add a setup with each of these findings")
}

// verifyFixes applies all fixes together, and then each one separately.
func verifyFixes(t *testing.T, args []string, initial lint.Result, remaining, fixable []string) {
	g := NewWithT(t)
	apply := func(fix lint.Result) []string {
		return causes(runLint(t, slices.Concat(args, files(t, fix.FixValues, fix.FixObjects))...))
	}
	g.Expect(apply(initial)).To(ConsistOf(remaining), "after all fixes")
	for _, cause := range without(causes(initial), remaining) {
		check, kind, named := strings.Cut(cause, " ")
		if !named || !slices.Contains(fixable, check) && !slices.Contains(fixable, kind) {
			continue // another finding's fix removes it
		}
		// lint prints only this fix if all other findings are accepted.
		accepted, allowed := "", slices.Clone(remaining)
		for _, f := range findings(initial) {
			other, _, _ := strings.Cut(f.Cause, "/")
			if other != kind { // ACT-01 turns into advice if a fix adds a sidecar
				allowed = append(allowed, f.Check+" "+other, f.Check)
			}
			entry := fmt.Sprintf("- {check: %s, cause: %q, reason: r, owner: o, until: 2999-01-01}\n", f.Check, f.Cause)
			if other != kind && other != "" && !strings.Contains(accepted, entry) {
				accepted += entry
			}
		}
		fix := runLint(t, append(args, "--accepted", files(t, accepted)[0])...)
		if added := withheldTLSFix[path.Base(t.Name())]; added != "" && kind == "plaintext-listener" {
			g.Expect(fix.Notes).To(ContainElement(ContainSubstring("would add a finding of " + added)))
			continue
		}
		g.Expect(without(apply(fix), allowed)).To(BeEmpty(), "after only the fix for %s", cause)
	}
}

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(excluded, s) })
}
