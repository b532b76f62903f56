package helmchart

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const baseServer = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault}
spec:
  replicas: 1
  template: {spec: {containers: [{name: vault, image: hashicorp/vault}]}}
`

// overlayWith writes a base and pairs of a name and a text, and returns the directory of the overlay.
func overlayWith(t *testing.T, files ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "overlay")
	files = append([]string{"../base/kustomization.yaml", "resources: [vault.yaml]", "../base/vault.yaml", baseServer}, files...)
	for pair := range slices.Chunk(files, 2) {
		path := filepath.Join(dir, pair[0])
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(pair[1]), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestKustomizationIsBuilt(t *testing.T) {
	dir := overlayWith(t, "unlisted.yaml", baseServer, "kustomization.yaml", `
resources: [../base]
namespace: prod
namePrefix: eu-
commonAnnotations: {source: "https://example.com"}
replicas: [{name: vault, count: 3}]
configMapGenerator: [{name: env, literals: ["VAULT_ADDR=https://vault:8200"]}]`)
	set, err := Read(t.Context(), nil, Options{}, dir)
	if err != nil {
		t.Fatal(err)
	}
	vault, err := set.Vault()
	if err != nil {
		t.Fatal(err)
	}
	replicas := rootOf(vault.Object).at("spec", "replicas")
	if vault.String() != "StatefulSet prod/eu-vault" || replicas.text() != "3" {
		t.Errorf("got %s with %s replicas", vault, replicas.text())
	}
	if vault.File != filepath.Join(dir, "../base/vault.yaml") || replicas.line() != 5 {
		t.Errorf("the replicas are at %s:%d", vault.File, replicas.line())
	}
	if generated := set.Objects[1]; generated.File != filepath.Join(dir, "kustomization.yaml") {
		t.Errorf("%s is at %s", generated, generated.Position())
	}
	if len(set.Skipped) != 1 || !strings.Contains(set.Skipped[0], "unlisted.yaml is not part of the kustomization") {
		t.Errorf("skipped %q", set.Skipped)
	}
}

func TestKustomizationGeneratesTheValuesOfARelease(t *testing.T) {
	dir := overlayWith(t, "release.yaml", flux+"  valuesFrom: [{kind: ConfigMap, name: v}]\n", "values.yaml", "server: {replicas: 5}",
		"kustomization.yaml", "resources: [release.yaml]\nconfigMapGenerator: [{name: v, files: [values.yaml], options: {disableNameSuffixHash: true}}]")
	set, err := Read(t.Context(), nil, Options{Chart: testChart}, dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := rootOf(set.Vaults()[0].Object).at("spec", "replicas").text(); got != "5" {
		t.Errorf("got %s replicas", got)
	}
}

func TestKustomizationUsesOnlyLocalFiles(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got a request for %s", r.URL) }))
	defer server.Close()
	const refused = "uses a Helm chart, a plugin or a remote resource"
	for text, want := range map[string]string{
		"helmCharts: [{name: vault, repo: URL}]":                   refused,
		"resources: [URL/a.yaml]":                                  refused,
		"Bases: ['git::URL/a/b']":                                  refused,
		"components: [URL/a/b]":                                    refused,
		"patches: [{path: URL/a.yaml}]":                            refused,
		"openapi: {path: URL/a.json}":                              refused,
		"secretGenerator: [{name: a, files: ['key=URL/a']}]":       refused,
		"transformers: [plugin.yaml]":                              refused,
		"resources: [../base/vault.yaml]":                          "directory)", // the file is outside it or, for inner, does not exist
		"resources: [absent.yaml]":                                 ":2 (absent.yaml: no such file or directory)",
		"secretGenerator: [{name: a, literals: [" + canary + "]}]": ":2 (invalid literal source)",
		"resource: []":                                             `:2 (unknown field "resource")`,
	} {
		text = "namespace: prod\n" + strings.ReplaceAll(text, "URL", server.URL)
		linked := overlayWith(t, "other.txt", text)
		if err := os.Symlink("other.txt", filepath.Join(linked, "kustomization.yaml")); err != nil {
			t.Fatal(err)
		}
		inBase := overlayWith(t, "kustomization.yaml", "namespace: a\nresources: [inner]", "inner/kustomization.yaml", text)
		for _, dir := range []string{overlayWith(t, "kustomization.yaml", text), linked, inBase} {
			_, err := Read(t.Context(), nil, Options{}, dir)
			if err == nil || !strings.Contains(err.Error(), want+": pass the output of kubectl kustomize --enable-helm "+dir) {
				t.Errorf("got %v, want %q for:\n%s", err, want, text)
			} else if strings.Contains(err.Error(), canary) {
				t.Errorf("the error quotes the input: %v", err)
			}
		}
	}

	set, err := Read(t.Context(), nil, Options{}, overlayWith(t, "vault.yaml", baseServer, "kustomization.yaml", "resources: [vault.yaml, "+server.URL+"]"))
	if err != nil {
		t.Fatalf("a list of resources is not read as a directory: %v", err)
	}
	if !strings.Contains(strings.Join(set.Skipped, "\n"), refused) {
		t.Errorf("skipped %q", set.Skipped)
	}
}
