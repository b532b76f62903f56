package cli

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
)

func TestLint(t *testing.T) {
	const validYAML = "../lint/testdata/vault.yaml"
	text, err := os.ReadFile(validYAML)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	broken, accepted := filepath.Join(dir, "broken.yaml"), filepath.Join(dir, "accepted.txt")
	if err := os.WriteFile(broken, []byte(strings.Replace(string(text), "replicas: 3", "replicas: 4", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{validYAML}, 0, "PASSED"},
		{[]string{validYAML, "-v"}, 0, "RES-01"},
		{[]string{dir}, 1, "error OPS-10"},
		{[]string{broken, "-o", "github"}, 1, "::error file="},
		{[]string{broken, "-o", "markdown"}, 1, "| error | OPS-10 |"},
		{[]string{broken, "-o", "sarif"}, 1, `"ruleId": "OPS-10"`},
		{[]string{broken, "--write-accepted", accepted}, 1, "FAILED"},
		{[]string{broken, "--accepted", accepted}, 1, "generated owner or reason"},
		{[]string{broken, "--accepted", accepted, "--base", validYAML, "-o", "json"}, 0, `"id": "immutable-fields"`},
		{[]string{validYAML, "--to", "2.0.5"}, 0, "upgrade from 2.0.4 to 2.0.5"},
		{[]string{broken, "--fail-on", "data"}, 0, "warning OPS-10"},
		{[]string{broken, "--fail-on", "outage", "--base", validYAML}, 1, "2 introduced by this change"},
		{[]string{broken, "--fail-on", "high"}, 2, "data, outage, exposure or safeguard"},
		{nil, 2, "requires a file"},
		{[]string{validYAML, "-o", "xml"}, 2, "sarif"},
		{[]string{validYAML, "--to="}, 2, "is empty"},
		{[]string{validYAML, "-n", "other"}, 2, "select one of StatefulSet vault/vault"},
		{[]string{validYAML, broken}, 2, "more than one Vault"},
		{[]string{"-", "--base", "-"}, 2, "standard input cannot be both"},
		{[]string{validYAML, "--base", "absent.yaml"}, 2, "--base: absent.yaml does not exist"},
	} {
		if c.code == 0 && slices.Contains(c.args, "--accepted") {
			testaccepted.Review(t, accepted)
		}
		var stdout, stderr strings.Builder
		err := Run(t.Context(), append([]string{"lint"}, c.args...), &stdout, &stderr)
		got := stdout.String()
		if c.code == 2 && err != nil {
			got += err.Error()
		}
		if ExitCode(err) != c.code || !strings.Contains(got, c.want) || strings.HasPrefix(got, "{") && !json.Valid([]byte(got)) {
			t.Errorf("lint %q: exit code %d (%v), want %d and %q in:\n%s", c.args, ExitCode(err), err, c.code, c.want, got)
		}
	}
}

func TestLintListsTheOtherObjectsOfEachVault(t *testing.T) {
	chart, err := filepath.Abs("../lint/helmchart/testdata/vault")
	g := NewWithT(t)
	g.Expect(err).NotTo(HaveOccurred())
	certificate := func(secret string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("{apiVersion: cert-manager.io/v1, kind: Certificate, " +
			"metadata: {name: server, namespace: vault}, spec: {secretName: " + secret + "}}")}
	}
	values := &fstest.MapFile{Data: []byte("server: {env: {TLS_SECRET: vault-tls}}")}
	t.Chdir(t.TempDir())
	g.Expect(os.CopyFS(".", fstest.MapFS{
		"vault/prod.yaml": values, "vault/test.yaml": values,
		"pki/prod.yaml": certificate("vault-tls"), "pki/test.yaml": certificate("vault-tls"), "pki/web.yaml": certificate("web"),
		"net/deny.yaml": {Data: []byte("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny, namespace: vault}}")},
	})).To(Succeed())
	err = Run(t.Context(), []string{"lint", "--chart", chart, "."}, io.Discard, io.Discard)
	g.Expect(err).To(MatchError(ContainSubstring(" vault/prod.yaml net/deny.yaml pki/prod.yaml\n")))
	g.Expect(err).To(MatchError(HaveSuffix(" vault/test.yaml net/deny.yaml pki/test.yaml")))
}
