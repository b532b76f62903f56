package helmchart

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

const (
	testChart = "testdata/vault"
	canary    = "canary7Hq2mZ"
	values    = `injector:
  replicas: 4 # unrelated
  affinity: |
    podAntiAffinity: {} # unrelated
server:
  replicas: 4
  tag: 2.0.1
  env:
    VAULT_LOG_LEVEL: trace
  affinity: |
    nodeAffinity: {}
    podAntiAffinity: {}
  unused: |
    listener "tcp" {
      tls_disable = true
    }
  config: |
    listener "tcp" {
      tls_disable = true
    }
    listener "unix" {
      tls_disable = true
    }
    api_addr = "http://{{ .Release.Name }}:8200"
  dev: {enabled: true}
  livenessProbe: {enabled: true}
`
	flux = `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: store, namespace: flux-system}
spec:
  targetNamespace: prod
  chart: {spec: {chart: vault, version: 1.2.x, sourceRef: {kind: HelmRepository, name: charts}}}
`
	argo = `apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: store, namespace: argocd}
spec:
  destination: {namespace: prod}
  source:
    repoURL: https://charts.example.com
    chart: vault
    targetRevision: 1.2.3
    helm:
`
)

func indented(text string, spaces int) string {
	prefix := strings.Repeat(" ", spaces)
	return prefix + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n"+prefix) + "\n"
}

// read writes pairs of a name and a text to files, and reads them.
func read(t *testing.T, opts Options, files ...string) (*manifest.Set, error) {
	t.Helper()
	dir := t.TempDir()
	var paths []string
	for pair := range slices.Chunk(files, 2) {
		paths = append(paths, filepath.Join(dir, pair[0]))
		if err := os.WriteFile(paths[len(paths)-1], []byte(pair[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(t.Context(), nil, opts, paths...)
}

func render(t *testing.T, files ...string) (*manifest.Set, manifest.Vault) {
	t.Helper()
	set, err := read(t, Options{Chart: testChart}, files...)
	if err != nil {
		t.Fatal(err)
	}
	vault, err := set.Vault()
	if err != nil {
		t.Fatal(err)
	}
	return set, vault
}

func TestRenderedLinesPointToTheirValues(t *testing.T) {
	for name, c := range map[string]struct {
		text, workload string
		// above is the number of lines before the values.
		above int
	}{
		"values file":  {values, "StatefulSet vault/vault", 0},
		"HelmRelease":  {flux + "  values:\n" + indented(values, 4), "StatefulSet prod/prod-store", 7},
		"valuesObject": {argo + "      valuesObject:\n" + indented(values, 8), "StatefulSet prod/store", 11},
		"values text":  {argo + "      values: |\n" + indented(values, 8), "StatefulSet prod/store", 11},
		"valuesFrom": {
			flux + "  valuesFrom: [{kind: ConfigMap, name: v}]\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: v}\ndata:\n  values.yaml: |\n" + indented(values, 4),
			"StatefulSet prod/prod-store", 13,
		},
	} {
		set, vault := render(t, "in.yaml", c.text)
		if vault.String() != c.workload || vault.Template != "vault/templates/all.yaml" {
			t.Errorf("%s: got %s from %s, want %s", name, vault, vault.Template, c.workload)
		}
		config := set.Objects[len(set.Objects)-2]
		inPod := func(path ...string) int {
			return vault.FieldLine(append([]string{"spec", "template", "spec"}, path...)...)
		}
		for what, lines := range map[string][2]int{
			"replicas":         {vault.FieldLine("spec", "replicas"), c.above + 6},
			"image":            {inPod("containers", "vault", "image"), c.above + 7},
			"variable":         {inPod("containers", "vault", "env", "VAULT_LOG_LEVEL"), c.above + 9},
			"YAML in a text":   {inPod("affinity", "podAntiAffinity"), c.above + 12},
			"setting":          {config.TextLine(3, "data", "vault.hcl"), c.above + 19},
			"repeated setting": {config.TextLine(6, "data", "vault.hcl"), c.above + 22},
			"template action":  {config.TextLine(8, "data", "vault.hcl"), c.above + 24},
			"chart's setting":  {config.TextLine(1, "data", "vault.hcl"), 1},
			"chart's field":    {inPod("containers", "vault", "volumeMounts"), 1},
			"flag":             {inPod("containers", "vault", "args"), c.above + 25},
			"mapping":          {inPod("containers", "vault", "livenessProbe"), c.above + 26},
		} {
			if file, line := set.Origin(vault.File, lines[0]); filepath.Base(file) != "in.yaml" || line != lines[1] {
				t.Errorf("%s, %s: got %s:%d, want line %d", name, what, file, line, lines[1])
			}
		}
	}
}

func TestSimilarValueIsNotMistakenForTheOrigin(t *testing.T) {
	set, vault := render(t, "in.yaml", "# values\ninjector:\n  replicas: 1\n")
	if _, line := set.Origin(vault.File, vault.FieldLine("spec", "replicas")); line != 1 {
		t.Errorf("the server's default replicas point to line %d", line)
	}
}

func TestPrecedenceOfValues(t *testing.T) {
	const two, three = "server: {replicas: 2}\n", "server: {replicas: 3}\n"
	secret := "---\n{apiVersion: v1, kind: Secret, metadata: {name: s}, data: {n1: " + base64.StdEncoding.EncodeToString([]byte("3")) + "}}\n"
	for name, c := range map[string]struct {
		files []string
		from  string
	}{
		"last file":              {[]string{"a.yaml", two, "b.yaml", three, "c.yaml", "server: {tag: x}"}, "b.yaml"},
		"order of valueFiles":    {[]string{"app.yaml", argo + "      valueFiles: [$values/b.yaml, $values/a.yaml]\n", "a.yaml", three, "b.yaml", two}, "a.yaml"},
		"inline over valueFiles": {[]string{"app.yaml", argo + "      valueFiles: [values.yaml, $values/a.yaml]\n      valuesObject: {" + three + "      }\n", "a.yaml", two}, "app.yaml"},
		"parameters over inline": {[]string{"app.yaml", argo + "      parameters: [{name: server.replicas, value: '3'}]\n      values: '" + two + "       '\n"}, "app.yaml"},
		"file for valuesFrom":    {[]string{"hr.yaml", flux + "  valuesFrom: [{kind: ConfigMap, name: generated}]\n", "a.yaml", three}, "a.yaml"},
		"inline over valuesFrom": {[]string{"hr.yaml", flux + "  valuesFrom: [{kind: ConfigMap, name: generated}]\n  values:\n    " + three, "a.yaml", two}, "hr.yaml"},
		"targetPath":             {[]string{"hr.yaml", flux + "  valuesFrom: [{kind: Secret, name: s, valuesKey: n1, targetPath: server.replicas}]\n", "s.yaml", secret}, "s.yaml"},
	} {
		set, vault := render(t, c.files...)
		file, _ := set.Origin(vault.File, vault.FieldLine("spec", "replicas"))
		if got := rootOf(vault.Object).at("spec", "replicas").text(); got != "3" || filepath.Base(file) != c.from {
			t.Errorf("%s: got %s replicas from %s, want 3 from %s", name, got, file, c.from)
		}
	}
}

func TestValuesFileOfAPackagedChartIsReadInsideIt(t *testing.T) {
	fromRepository := strings.Replace(flux, "version:", "valuesFiles: [values.yaml], version:", 1)
	for name, c := range map[string]struct {
		release string
		used    bool
	}{
		"HelmRepository":      {fromRepository, false},
		"GitRepository":       {strings.Replace(fromRepository, "HelmRepository", "GitRepository", 1), true},
		"generated ConfigMap": {fromRepository + "  valuesFrom: [{kind: ConfigMap, name: generated}]\n", true},
		"Argo CD":             {argo + "      valueFiles: [values.yaml]\n", false},
		"Argo CD with ref":    {argo + "      valueFiles: [$values/values.yaml]\n", true},
	} {
		set, vault := render(t, "release.yaml", c.release, "values.yaml", "server: {replicas: 7}")
		if got := rootOf(vault.Object).at("spec", "replicas").text(); (got == "7") != c.used {
			t.Errorf("%s: got %s replicas", name, got)
		}
		warned := slices.ContainsFunc(set.Warnings, func(w manifest.Warning) bool { return strings.Contains(w.Message, "read inside the chart") })
		if warned == c.used {
			t.Errorf("%s: got the warnings %v", name, set.Warnings)
		}
	}
}

func TestWhatWasNotUsedIsNoted(t *testing.T) {
	for text, want := range map[string]string{
		strings.Replace(flux, "1.2.x", "2.0.0", 1):                                 "specifies chart version 2.0.0",
		flux + "  valuesFrom: [{kind: Secret, name: s, optional: true}]":           "values in Secret s are not in the input",
		argo + "      valueFiles: [a.yaml]\n      ignoreMissingValueFiles: true\n": "a.yaml is not in the input",
	} {
		if set, _ := render(t, "in.yaml", text); len(set.Notes) != 2 || !strings.Contains(strings.Join(set.Notes, "\n"), want) {
			t.Errorf("got the notes %q, want %q", set.Notes, want)
		}
	}
}

func TestInvalidInput(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "outside.yaml")
	if err := os.WriteFile(outside, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	repository := "---\n{apiVersion: source.toolkit.fluxcd.io/v1, kind: HelmRepository, metadata: {name: charts}, spec: {url: 'oci://example.com/charts'}}"
	for _, c := range []struct{ chart, text, want string }{
		{"", values, "pass its chart with --chart, or pass the output of helm template vault hashicorp/vault"},
		{"", argo, "run helm pull vault --repo https://charts.example.com --version 1.2.3 and pass the archive with --chart"},
		{"", flux + repository, "helm template prod-store oci://example.com/charts/vault --version 1.2.x"},
		{"", strings.NewReplacer("https://", "https://user:"+canary+"@", "1.2.3", "$(id)").Replace(argo), "helm pull vault --repo URL --version VERSION and"},
		{"hashicorp/vault", values, "hashicorp/vault does not exist"},
		{"testdata", values, "testdata is not a Helm chart"},
		{testChart, strings.Replace(flux, "chart: vault", "chart: other", 1), "no HelmRelease or Application for chart vault"},
		{testChart, strings.Replace(argo, "Application", "ApplicationSet", 1), "in.yaml:1: ApplicationSet argocd/store is not evaluated: pass"},
		{testChart, "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: a}, spec: {chart: vault}}", "HelmChart a is not evaluated"},
		{testChart, flux + "---\n" + argo, "both install the chart"},
		{testChart, flux + "  postRenderers: [{kustomize: {}}]", "in.yaml:7: postRenderers changes the manifests"},
		{testChart, flux + "  valuesFrom: [{kind: Secret, name: s}]", "in.yaml:7: the values in Secret s are not in the input"},
		{testChart, flux + "  values: [" + canary + "]", "spec.values must be a mapping"},
		{testChart, argo + "    plugin: {name: a}", "plugin changes the manifests"},
		{testChart, argo + "      valueFiles: [$values" + outside + "]", "outside.yaml is not in the input"},
		{testChart, argo + "      valueFiles: [" + outside + "]", "in.yaml:11: this path is read inside the chart, which has no such file"},
		{testChart, argo + "      values: " + canary, "does not contain Helm values"},
		{testChart, argo + "      parameters: [{name: 'a[x]', value: " + canary + "}]", "in.yaml:11: this parameter cannot be set"},
		{testChart, values + "---\n" + values, "has no apiVersion and kind"},
		{testChart, "server: {replicas: null}", "(set server.replicas)"},
		{testChart, "server: {config: 'token = " + canary + " {{ end }}'}", "fails with these values at vault/templates/all.yaml:9"},
		{testChart, `server: {config: '{{ env "HOME" }}'}`, "fails with these values"},
	} {
		_, err := read(t, Options{Chart: c.chart}, "in.yaml", c.text)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), canary) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want %q for:\n%s", err, c.want, c.text)
		}
	}
}

func TestSchemaIsNotDownloaded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got a request for %s", r.URL) }))
	defer server.Close()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(testChart)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "values.schema.json"), []byte(`{"$ref": "`+server.URL+`/schema.json"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := read(t, Options{Chart: dir}, "in.yaml", values); err != nil {
		t.Error(err)
	}
}
