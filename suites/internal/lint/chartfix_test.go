package lint

import (
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// asChart returns edited manifests that lint takes for HashiCorp's chart. Package e2e/chart uses the real one.
func asChart(t *testing.T, edits ...[]string) string {
	return strings.ReplaceAll(edited(t, slices.Concat(edits...)...), "vault.hcl", "extraconfig-from-values.hcl")
}

func TestContentOfChartFixes(t *testing.T) {
	type edits = [][]string
	noTLS, noSeal := withoutTLS(), withSeal("")
	recentChart := []string{"labels: {app: vault}", "labels: {app: vault, helm.sh/chart: vault-0.33.0}"}
	raftEnabled := []string{vaultCommand, vaultCommand + "\n          args: [autopilot_redundancy_zone]"}
	standalone := append(scaledTo(1), "vault-active}", "a}", "Budget\nmetadata: {name: vault", "Budget\nmetadata: {name: a")
	autoJoin := []string{`leader_api_addr = "http://vault-internal:8200"`, `auto_join = "provider=k8s namespace=vault"`}
	for _, c := range []struct {
		want string
		edits
	}{
		{`tlsDisable: false.*kill -HUP.*vault-tls.*verify-tls.*dnsNames: .*vault.example.com]`, edits{noTLS}},
		{`to your server.postStart.\s+extraEnvironmentVars`, edits{noTLS, withPostStart("date")}},
		{`default_lease_ttl = "24h".*"https://vault-internal`, edits{noTLS, addSetting(`default_lease_ttl = "24h"`)}},
		{`vault-2.vault-internal:8200`, edits{noTLS, {"retry_join {", "autopilot {"}}},
		{`auto_join_scheme = "https".*verbs: \[list]`, edits{noTLS, autoJoin, {"[get, patch]", "[get]"}}},
		{`VAULT_API_ADDR: https:`, edits{noTLS, addEnv("{name: VAULT_API_ADDR, value: a}"), {`"https://$(`, `"http://$(`}}},
		{`VAULT_LOG_LEVEL: info`, edits{addEnv("{name: VAULT_LOG_LEVEL, value: debug}")}},
		{`log_level = "info"`, edits{addSetting(`log_level = "debug"`)}},
		{`replicas: 5.*vault-4]`, edits{scaledTo(4)}},
		{`fsGroup: 5.*add: \[].*example/app`, edits{{": 1000", ": 5", "drop: [ALL]", "add: [IPC_LOCK]"}, withSidecar("a", "")}},
		{`value: "yes".*podAntiAffinity.*maxSkew`,
			edits{{poolSelector, "", antiAffinity, "", zoneSpread, "", "value: vault, effect", "value: 'yes', effect"}}},
		{`publishNotReadyAddresses: false.*vault-client.*namespaceSelector: {}, podSelector: {matchLabels: {vaultproof.dev/client: vault.*AlwaysAllow`,
			edits{{"Addresses: false", "Addresses: true", "AlwaysAllow", "IfHealthyBudget", `vault-client: "true"`, ""}}},
		{`service_registration`, edits{{`service_registration "kubernetes" {}`, ""}}},
		{`egress: .*raft:\s+# OPS-19.*awskms`, edits{noSeal}},
		{`standalone:\s+# OPS-19`, edits{noSeal, standalone}},
		{`ha:\s+# OPS-19`, edits{noSeal, recentChart}},
		{`raft:\s+# OPS-19`, edits{noSeal, recentChart, standalone, raftEnabled}},
	} {
		result := run(t, asChart(t, c.edits...), Options{})
		NewWithT(t).Expect(result.FixValues + result.FixObjects).To(MatchRegexp("(?s)" + c.want))
	}
}

func TestChartFixesOmitCredentials(t *testing.T) {
	result := run(t, asChart(t, withoutTLS(), withSidecar("a", "args: [hunter2], env: [{name: A, value: hunter2}], "),
		withSeal(`seal "transit" { address = "https://a:hunter2@example.test" token = "hunter2" } # hunter2`)), Options{})
	result.Verbose = true
	for _, output := range []string{result.FixValues, written(t, result.WriteText), written(t, result.WriteMarkdown)} {
		NewWithT(t).Expect(output).To(MatchRegexp(`(?s)args: <UNCHANGED>.*token = <UNCHANGED>`))
		NewWithT(t).Expect(output).NotTo(ContainSubstring("hunter2"))
	}
}

func TestWhenChartFixesArePrinted(t *testing.T) {
	g := NewWithT(t)
	short, long := asChart(t, scaledTo(4)), asChart(t, withoutTLS())
	g.Expect(written(t, run(t, short, Options{}).WriteText)).To(MatchRegexp(`(?s)# fix-values.yaml.*# fix-objects.yaml`))
	g.Expect(written(t, run(t, long, Options{}).WriteText)).To(ContainSubstring("add -v to print the values"))
	g.Expect(run(t, long, Options{Accepted: recordedFindings(t, long)}).chartFix()).To(BeEmpty())
}

func TestChartFixLeavesDisableMlockToTheChart(t *testing.T) {
	values := run(t, asChart(t, withSeal("")), Options{}).FixValues
	NewWithT(t).Expect(values).To(And(ContainSubstring("awskms"), Not(ContainSubstring("disable_mlock"))))
}

func TestChartFixesAreVerified(t *testing.T) {
	verbose := addEnv("{name: VAULT_LOG_LEVEL, value: debug}")
	for note, after := range map[string][]string{
		"":                              nil,
		"would not remove the finding":  verbose,
		"would add a finding of OPS-18": addSetting(mlock),
	} {
		set := parse(t, asChart(t, verbose))
		set.Render = func(manifest.Object) ([]manifest.Object, error) { return parse(t, asChart(t, after)).Objects, nil }
		result, err := Run(t.Context(), set, Options{})
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(result.FixValues != "").To(Equal(note == ""), note)
		g.Expect(strings.Join(result.Notes, " ")).To(ContainSubstring(note))
	}
}

func TestChartFixNamesWhatItLeavesUnfixed(t *testing.T) {
	fatal := addSetting(`max_lease_ttl = "1y"`)
	set := parse(t, asChart(t, addEnv("{name: VAULT_LOG_LEVEL, value: debug}"), fatal))
	set.Render = func(manifest.Object) ([]manifest.Object, error) { return parse(t, asChart(t, fatal)).Objects, nil }
	NewWithT(t).Expect(Run(t.Context(), set, Options{})).
		To(HaveField("Notes", ContainElement(ContainSubstring("values leave errors of OPS-18:"))))
}

func TestPodSecurityFixForANamespaceWithoutTheLabel(t *testing.T) {
	unlabeled := []string{"enforce: restricted", "enforce: baseline"}
	set := parse(t, asChart(t, unlabeled, []string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"}))
	set.Render = func(manifest.Object) ([]manifest.Object, error) { return parse(t, asChart(t, unlabeled)).Objects, nil }
	NewWithT(t).Expect(Run(t.Context(), set, Options{})).To(HaveField("FixValues", ContainSubstring("allowPrivilegeEscalation: false")))
}
