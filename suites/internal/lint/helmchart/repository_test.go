package helmchart

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestValuesInARepository(t *testing.T) {
	g := NewWithT(t)
	dir := overlayWith(t, "apps/vault.yaml", argo+"    helm: {valueFiles: [$values/prod/values.yaml]}\n",
		"prod/values.yaml", "server: {replicas: 5}", "old/prod/values.yaml", "server: {replicas: 7}", "old/other.yaml", "a: b")
	for _, paths := range [][]string{{dir}, {dir + "/prod"}, {dir + "/apps", dir + "/prod"}, {dir, dir + "/prod/values.yaml"}} {
		set, err := Read(t.Context(), nil, Options{Chart: testChart}, paths...)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Vaults()[0].Unstructured.Object["spec"]).To(HaveKeyWithValue("replicas", BeEquivalentTo(5)), "%s", paths)
	}
	_, err := Read(t.Context(), nil, Options{Chart: testChart}, dir+"/old")
	g.Expect(err).To(MatchError(ContainSubstring("several values files, such as " + dir + "/old/other.yaml")))
}

const fluxKustomization = `{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: apps}, spec: {path: ./apps}}`

func applicationSet(generator, name, helm string) string {
	return `{apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, metadata: {name: store}, spec: {generators: [` + generator +
		`], template: {metadata: {name: '` + name + `'}, spec: {destination: {namespace: prod}, source: {chart: vault, helm: ` + helm + `}}}}}`
}

func overlay(name, replicas string) []string {
	return []string{
		"apps/" + name + "/kustomization.yaml", "resources: [../base]\npatches: [{path: patch.yaml}]",
		"apps/" + name + "/patch.yaml", flux + "  values: {server: {replicas: " + replicas + "}}",
	}
}

// fluxRepository has only Flux Kustomizations outside its kustomizations.
func fluxRepository(overlays ...[]string) []string {
	files := []string{
		"clusters/apps.yaml", fluxKustomization,
		"apps/base/kustomization.yaml", "namespace: flux-system\nresources: [release.yaml]", "apps/base/release.yaml", flux,
	}
	for _, o := range overlays {
		files = append(files, o...)
	}
	return files
}

func TestOnlyVaultOfARepositoryIsRead(t *testing.T) {
	for name, files := range map[string][]string{
		"Flux":                  fluxRepository(overlay("prod", "5")),
		"unrelated template":    append(fluxRepository(overlay("prod", "5")), "ci/job.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {{ name }}"),
		"unrelated values":      append(fluxRepository(overlay("prod", "5")), "argocd/values.yaml", "server: {replicas: 2}"),
		"generator of clusters": {"set.yaml", applicationSet("{clusters: {}}", "{{name}}", "{valueFiles: [$values/v.yaml]}"), "v.yaml", "server: {replicas: 5}"},
		"list of one": {"set.yaml", applicationSet("{list: {elements: [{pods: 5}]}}", "a",
			"{parameters: [{name: server.replicas, value: '{{ .pods }}'}]}")},
	} {
		set, err := ReadRepository(t.Context(), Options{Chart: testChart}, overlayWith(t, files...))
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred(), name)
		g.Expect(rootOf(set.Vaults()[0].Object).at("spec", "replicas").text()).To(Equal("5"), name)
	}
}

func TestCandidatesOfARepositoryAreListed(t *testing.T) {
	application := func(name string) string {
		return strings.Replace(argo, "store", name, 1) + "      releaseName: vault\n      valueFiles: [$values/env/" + name + ".yaml]\n"
	}
	const byEnvironment = "{valueFiles: ['$values/env/{{env}}.yaml']}"
	environments := []string{"env/a.yaml", "server: {replicas: 3}", "env/b.yaml", "server: {replicas: 5}"}
	for name, c := range map[string]struct {
		files []string
		// commands are the arguments after the chart, with the replicas of their Vault.
		commands map[string]string
		problem  string
	}{
		"two overlays": {files: fluxRepository(overlay("a", "3"), overlay("b", "5")), commands: map[string]string{"apps/a": "3", "apps/b": "5"}},
		"two Applications": {
			files:    append(environments, "argo/a.yaml", application("a"), "argo/b.yaml", application("b")),
			commands: map[string]string{"argo/a.yaml env/a.yaml": "3", "argo/b.yaml env/b.yaml": "5"},
		},
		"two Applications in one file": {
			files:    append(environments, "apps.yaml", application("a")+"---\n"+application("b")),
			commands: map[string]string{"--release a apps.yaml env/a.yaml": "3", "--release b apps.yaml env/b.yaml": "5"},
		},
		"list generator": {
			files:    append(environments, "set.yaml", applicationSet("{list: {elements: [{env: a}, {env: b}]}}", "v-{{env}}", byEnvironment)),
			commands: map[string]string{"--release v-a set.yaml env/a.yaml": "3", "--release v-b set.yaml env/b.yaml": "5"},
		},
		"Git generator": {
			files:    []string{"set.yaml", applicationSet("{git: {}}", "{{env}}", byEnvironment), "env/vault.yaml", "server: {replicas: 3}"},
			commands: map[string]string{"env/vault.yaml": "3"}, problem: "ApplicationSet store is not evaluated",
		},
		"umbrella chart": {
			files: []string{
				"app.yaml", "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: vault}, spec: {source: {path: store}}}",
				"store/Chart.yaml", "dependencies: [{name: vault}]",
				"store/values.yaml", "vault: {server: {replicas: 3}}", "store/values-b.yaml", "vault: {server: {replicas: 5}}",
			},
			commands: map[string]string{"store/values.yaml": "3", "store/values.yaml store/values-b.yaml": "5"},
		},
		"overlay that cannot be built": {
			files:    fluxRepository([]string{"apps/a/kustomization.yaml", "namespace: a\nresources: [../base, absent.yaml]"}),
			commands: map[string]string{"apps/base": "1"}, problem: "absent.yaml: no such file",
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, dir := NewWithT(t), overlayWith(t, c.files...)
			_, err := ReadRepository(t.Context(), Options{Chart: testChart}, dir)
			g.Expect(err).To(BeAssignableToTypeOf(&CandidatesError{}), "%v", err)
			g.Expect(err.Error()).To(ContainSubstring(c.problem))
			replicas := map[string]string{}
			for line := range strings.SplitSeq(err.Error(), "\n") {
				arguments, isCommand := strings.CutPrefix(line, "vaultproof lint --chart "+testChart+" ")
				if !isCommand {
					continue
				}
				opts, paths := Options{Chart: testChart}, strings.Fields(arguments)
				if paths[0] == "--release" {
					opts.Release, paths = paths[1], paths[2:]
				}
				set, err := Read(t.Context(), nil, opts, paths...)
				g.Expect(err).NotTo(HaveOccurred())
				replicas[strings.ReplaceAll(arguments, dir+"/", "")] = rootOf(set.Vaults()[0].Object).at("spec", "replicas").text()
			}
			g.Expect(replicas).To(Equal(c.commands), err.Error())
		})
	}
}

func TestBaseThatIsReadWithoutItsOverlaysHasAWarning(t *testing.T) {
	files := append(fluxRepository(overlay("prod", "5")), "apps/base/kustomization.yaml", "resources: [release.yaml]")
	dir := overlayWith(t, files...)
	set, err := ReadRepository(t.Context(), Options{Chart: testChart}, dir)
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Warnings).To(ConsistOf(HaveField("Message", HaveSuffix("pass "+dir+"/apps/prod"))))
}

// clusters has a Flux Kustomization of the same name for each of two environments, and a base that needs no build.
func clusters(t *testing.T, files ...string) string {
	return overlayWith(t, append([]string{
		"apps/base/kustomization.yaml", "resources: [vault.yaml]", "apps/base/vault.yaml", baseServer,
		"clusters/a/apps.yaml", strings.Replace(fluxKustomization, "./apps", "./apps/a", 1),
		"clusters/b/apps.yaml", strings.Replace(fluxKustomization, "./apps", "./apps/b", 1),
	}, files...)...)
}

func TestEachEnvironmentOfAPlainBaseIsNamed(t *testing.T) {
	const unchanged = "resources: [../base]"
	dir := clusters(t, "apps/a/kustomization.yaml", unchanged,
		"apps/b/kustomization.yaml", unchanged+"\nreplicas: [{name: vault, count: 3}]")
	set, err := ReadRepository(t.Context(), Options{}, dir)
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(set.Warnings).To(ContainElement(HaveField("Message", HaveSuffix("pass %[1]s/apps/a or %[1]s/apps/b", dir))))
}

func TestFluxKustomizationsOfTwoClustersAreNotDuplicates(t *testing.T) {
	for want, files := range [][]string{nil, {"clusters/b/copy.yaml", fluxKustomization}} {
		set, err := ReadRepository(t.Context(), Options{}, clusters(t, files...))
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Duplicates("vault")).To(HaveLen(want))
	}
}

func TestDirectoryOfAClusterPointsToItsPath(t *testing.T) {
	g, dir := NewWithT(t), clusters(t)+"/clusters/b"
	set, err := ReadRepository(t.Context(), Options{}, dir)
	g.Expect(requireVault(set, err, "")).To(MatchError(HaveSuffix(`: "apps/b" (%s/apps.yaml:1)`, dir)))
	_, err = ReadRepository(t.Context(), Options{Chart: testChart}, dir)
	g.Expect(err).To(MatchError(ContainSubstring("spec.path")))
}

func TestBrokenFileNextToAVaultStaysAnError(t *testing.T) {
	dir := overlayWith(t, "vault.yaml", baseServer, "policy.yaml", "apiVersion: v1\nkind: Service\nmetadata: [")
	_, err := ReadRepository(t.Context(), Options{}, dir)
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("policy.yaml:")))
}

func TestCommandQuotesPaths(t *testing.T) {
	command := installation{paths: []string{"-a", "it's $(b)"}}.command()
	NewWithT(t).Expect(command).To(Equal(`vaultproof lint ./-a 'it'\''s $(b)'`))
}

func TestUmbrellaChartIsListedWithoutTheFlag(t *testing.T) {
	g := NewWithT(t)
	dir := overlayWith(t,
		"app.yaml", "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: web}, spec: {source: {path: web}}}",
		"store/Chart.yaml", "{apiVersion: v2, name: store, version: 1.0.0, dependencies: [{name: vault, alias: secrets}]}",
		"store/values.yaml", "secrets: {}", "store/values-b.yaml", "secrets: {}")
	store := dir + "/store"
	for _, root := range []string{dir, store} {
		_, err := ReadRepository(t.Context(), Options{}, root)
		g.Expect(err).To(MatchError(And(
			ContainSubstring("vaultproof lint --chart %s %[1]s/values.yaml\n", store),
			ContainSubstring("vaultproof lint --chart %s %[1]s/values-b.yaml\n", store),
			ContainSubstring("helm dependency build"),
			Not(ContainSubstring("Application")), Not(ContainSubstring("helm template")),
		)))
	}
}
