package helmchart

import (
	"testing"

	. "github.com/onsi/gomega"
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
