package helmchart

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	playbook    = "- hosts: all\n  tasks: [{shell: vault status}]"
	helmfile    = "releases:\n- {name: vault, chart: hashicorp/vault, values: [env/prod.yaml]}"
	helmRelease = `resource "helm_release" "vault" { values = [file("env/prod.yaml")] }`
)

func TestValuesOfHelmfileAndTerraformAreNamed(t *testing.T) {
	for file, text := range map[string]string{"helmfile.yaml": helmfile, "helmfile.d/a.yaml.gotmpl": helmfile, "main.tf": helmRelease} {
		g, dir := NewWithT(t), overlayWith(t, file, text, "ansible/site.yml", playbook,
			"env/prod.yaml", "server: {replicas: 3, ha: {enabled: true}}", "env/argo.yaml", "server: {replicas: 2}")
		for chart, shown := range map[string]string{"": "CHART", testChart: testChart} {
			_, err := ReadRepository(t.Context(), Options{Chart: chart}, dir)
			g.Expect(err).To(MatchError(ContainSubstring("\nvaultproof lint --chart %s %s/env/prod.yaml\n", shown, dir)))
			g.Expect(err).To(MatchError(ContainSubstring("Not checked: %s/%s", dir, file)))
			g.Expect(err).NotTo(MatchError(MatchRegexp("site.yml|argo.yaml")))
		}
	}
}

func TestTerraformNextToAVaultIsNamed(t *testing.T) {
	for text, unsealers := range map[string]int{
		`resource "kubernetes_cron_job_v1" "a" { command = ["vault", "operator", "unseal"] }`: 1,
		"# Then run vault operator unseal.\n" + helmRelease:                                   0,
	} {
		g, dir := NewWithT(t), overlayWith(t, "vault.yaml", baseServer, "a.tf", text, "kms.tf", `resource "aws_kms_key" "vault_unsealer" {}`)
		set, err := ReadRepository(t.Context(), Options{}, dir)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Skipped).To(ConsistOf(HavePrefix(dir + "/a.tf, because")))
		g.Expect(set.UnreadUnsealers).To(HaveLen(unsealers))
	}
}

func TestOnlyValuesThatShapeVaultAreDecisive(t *testing.T) {
	g, dir := NewWithT(t), overlayWith(t, "values.yaml", "ha: {enabled: true}\nserver: {replicas: 3, colour: red}")
	set, err := Read(t.Context(), nil, Options{Chart: testChart}, dir+"/values.yaml")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Warnings).To(ConsistOf(
		And(HaveField("Message", HavePrefix("ha is unused")), HaveField("Decisive", true)),
		And(HaveField("Message", HavePrefix("server.colour is unused")), HaveField("Decisive", false)),
	))
}

func TestTerraformDoesNotHideABrokenManifest(t *testing.T) {
	dir := overlayWith(t, "main.tf", helmRelease, "vault.yaml", "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: vault")
	_, err := ReadRepository(t.Context(), Options{}, dir)
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("vault.yaml:")))
}

func TestValuesOfVaultAreNamedWithoutAChart(t *testing.T) {
	for _, other := range []string{"retries: 3", "{apiVersion: v1, kind: Namespace, metadata: {name: web}}"} {
		g, dir := NewWithT(t), overlayWith(t, "config.yaml", other, "infrastructure/vault/vault-values.yaml", "server: {replicas: 3}")
		_, err := ReadRepository(t.Context(), Options{}, dir)
		g.Expect(err).To(MatchError(ContainSubstring("\nvaultproof lint --chart CHART %s/infrastructure/vault/vault-values.yaml\n", dir)))
		g.Expect(err).To(MatchError(ContainSubstring("helm pull")))
		g.Expect(err).NotTo(MatchError(ContainSubstring("config.yaml")))
	}
}

func TestDependencyOfAnUmbrellaChartCanBePulled(t *testing.T) {
	g, dir := NewWithT(t), overlayWith(t, "main.tf", helmRelease,
		"app.yaml", "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: vault}, spec: {source: {path: store}}}",
		"store/Chart.yaml", "{apiVersion: v2, name: store, version: 1.0.0, dependencies: [{name: vault, version: 0.31.0, repository: 'https://charts.example.com'}]}",
		"store/values.yaml", "vault: {server: {replicas: 3}}")
	_, err := ReadRepository(t.Context(), Options{}, dir)
	g.Expect(err).To(MatchError(ContainSubstring("vaultproof lint --chart %s/store %[1]s/store/values.yaml\n", dir)))
	g.Expect(err).To(MatchError(ContainSubstring("helm pull vault --repo https://charts.example.com --version 0.31.0 --untar --untardir %s/store/charts", dir)))
	g.Expect(err).NotTo(MatchError(ContainSubstring("CHART")))
}

func TestOnlyUnusedValuesOfVaultAreSuggested(t *testing.T) {
	const schema = `{"type": "object", "properties": {"server": {"type": "object"}}}`
	g, dir := NewWithT(t), overlayWith(t, "apps/store/release.yaml", flux, "apps/store/more.yaml", "injector: {replicas: 2}",
		"apps/store/schema.json", schema, "schemas/vault.json", schema, "apps/argocd/values.yaml", "server: {replicas: 2}",
		"env/prod.yaml", "server: {ha: {enabled: true}}", "renovate.json", `{"extends": []}`)
	set, err := ReadRepository(t.Context(), Options{Chart: testChart}, dir)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Skipped).To(ConsistOf(HavePrefix(dir+"/apps/store/more.yaml has values"), HavePrefix(dir+"/env/prod.yaml has values")))
}

func TestNoBreakSpaceInValuesIsNamed(t *testing.T) {
	for _, values := range []string{
		"injector:\n  replicas:\u00a02", "injector: \u00a0", "injector:\n\u00a0\u00a0replicas: 2", "injector:\n  replicas\u00a0: 2",
		"injector:\n  replicas: 2\u00a0", "injector:\u00a0\n  replicas: 2",
	} {
		_, err := read(t, Options{Chart: testChart}, "values.yaml", "server: {replicas: 3}\n"+values)
		NewWithT(t).Expect(err).To(MatchError(MatchRegexp(`values.yaml:[23]: .*no-break space`)), "%q", values)
	}
	_, err := read(t, Options{Chart: testChart}, "values.yaml", "server: {env: {NOTE: 10\u00a0GiB}, annotations: {a: 'Note:\u00a0b'}}")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
}

func TestLargeValuesAreRefused(t *testing.T) {
	const values = "server: {replicas: 3}\n#"
	largest := values + strings.Repeat("a", bounded.LargestText-len(values))
	_, err := read(t, Options{Chart: testChart}, "values.yaml", largest)
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	_, err = read(t, Options{Chart: testChart}, "values.yaml", largest+"a")
	g.Expect(err).To(MatchError(ContainSubstring("the limit for a values file is 1 MiB")))
}
