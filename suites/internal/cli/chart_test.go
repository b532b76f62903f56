package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLintWithAChart(t *testing.T) {
	const chart, rendered = "../lint/helmchart/testdata/vault", "../lint/testdata/vault.yaml"
	values := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(values, []byte("server:\n  config: |\n    storage \"inmem\" {}\n    listener \"tcp\" {\n      address = \"[::]:8200\"\n      tls_disable = true\n    }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{values, "--chart", chart}, 1, values + ":6: error TLS-05"},
		{[]string{values, "--chart", chart, "--release", "store", "-n", "prod"}, 1, "StatefulSet prod/store"},
		{[]string{values, "--chart", chart, "--base", rendered}, 1, "upgrade from 2.0.4 to 1.21.4"},
		{[]string{rendered, "--only-introduced"}, 2, "--only-introduced requires --base"},
		{[]string{values}, 2, "pass its chart with --chart"},
		{[]string{rendered, "--chart", chart}, 2, "or omit --chart"},
		{[]string{values, "--chart="}, 2, "--chart is empty"},
		{[]string{rendered, "--release", "store"}, 2, "--release requires --chart"},
	} {
		var stdout, stderr strings.Builder
		err := Run(t.Context(), append([]string{"lint"}, c.args...), &stdout, &stderr)
		if ExitCode(err) != c.code || !strings.Contains(stdout.String()+err.Error(), c.want) {
			t.Errorf("lint %q: exit code %d (%v), want %d and %q in:\n%s", c.args, ExitCode(err), err, c.code, c.want, stdout.String())
		}
	}
}

func TestLintReportsValuesThatWereNotUsed(t *testing.T) {
	for text, want := range map[string]string{
		"server:\n  replica: 3":                       "values.yaml:2: warning manifests",
		"server: {replicas: 3}\nserver: {tag: 2.0.4}": "values.yaml:2: warning manifests",
		"server:\n  replicas: ${COUNT}":               "values.yaml:2: warning manifests: server.replicas has the placeholder ${COUNT}",
		"server:\n  replicas: many":                   "values.yaml:2: spec.replicas of StatefulSet",
		"vault: {server: {replicas: 2}}":              "2 replicas",
		"storage \"file\" {\n  path = \"/data\"\n}":   "values.yaml:1: this is a Vault configuration in HCL",
	} {
		got := printed(t, "lint", "--chart", "../lint/helmchart/testdata/vault", writeFile(t, t.TempDir(), "values.yaml", text))
		if !strings.Contains(got, want) || strings.Contains(got, "<output of") {
			t.Errorf("%q: want %q in:\n%s", text, want, got)
		}
	}
}

func TestLintListsTheVaultsOfARepository(t *testing.T) {
	const chart = "../lint/helmchart/testdata/vault"
	const application = "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: vault}, spec: {source: {chart: vault}}}"
	dir := t.TempDir()
	files := []string{writeFile(t, dir, "a.yaml", application), writeFile(t, dir, "b.yaml", application)}
	var output strings.Builder
	err := Run(t.Context(), []string{"lint", "--chart", chart, dir}, &output, &output)
	for _, file := range files {
		if ExitCode(err) != 2 || !strings.Contains(err.Error(), "\nvaultproof lint --chart "+chart+" "+file) {
			t.Errorf("got exit code %d without a command for %s: %v", ExitCode(err), file, err)
		}
	}
}
