package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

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
