package lint

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

func written(t *testing.T, write func(io.Writer) error) string {
	t.Helper()
	var out strings.Builder
	if err := write(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestFormats(t *testing.T) {
	text := edited(t, append(withoutTLS(), "DoNotSchedule", "ScheduleAnyway", "AlwaysAllow", "IfHealthyBudget")...)
	result := run(t, text, Options{Accepted: acceptedFile(t, "ISO-09", "2999-01-01")})
	result.Verbose = true
	for name, c := range map[string]struct {
		write func(io.Writer) error
		want  []string
	}{
		"text": {result.WriteText, []string{
			"vault.yaml:17: error TLS-05: Vault serves plain HTTP\n    ConfigMap vault-config, from example/templates/config.yaml\n",
			"Blocks TLS-01, TLS-06", "warning ISO-03", "Accepted by platform", "ISO-06: whether the CNI", "RES-01", "FAILED: 1 error, 1 warning, 1 accepted",
		}},
		"markdown": {result.WriteMarkdown, []string{"## vaultproof lint: FAILED", "| error | TLS-05 | vault.yaml:17<br>", "tls_disable", "<summary>Not checked"}},
		"github": {result.WriteGitHub, []string{
			"::error file=vault.yaml,line=17,title=TLS-05%3A Vault serves plain HTTP::", "::warning file=", "\n::notice file=",
		}},
	} {
		got := written(t, c.write)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s lacks %q:\n%s", name, want, got)
			}
		}
	}

	var log sarifLog
	if err := json.Unmarshal([]byte(written(t, func(w io.Writer) error { return result.WriteSARIF(w, "v1.0.0") })), &log); err != nil {
		t.Fatal(err)
	}
	results, rules := log.Runs[0].Results, log.Runs[0].Tool.Driver.Rules
	if len(results) != 3 || results[0].Level != "error" || results[1].Level != "warning" || len(results[2].Suppressions) != 1 {
		t.Fatalf("SARIF results: %+v", results)
	}
	if at := results[0].Locations[0].Physical; at.Artifact.URI != "vault.yaml" || at.Region.StartLine != 17 || rules[results[2].RuleIndex].ID != "ISO-09" {
		t.Errorf("SARIF location %+v, rules %+v", at, rules)
	}
}

func TestManifestTextIsEscaped(t *testing.T) {
	const token = "hvs.CAESIJlWh3mTqLkQ7vYxAbCdEfGhIjKl"
	host := `"x\n::error::[a](https://example.com) <img> | @team \e[31m ` + token + `"`
	set, err := manifest.Parse("a,b: c.yaml", []byte(edited(t, passthrough, "backend-protocol: HTTPS", "vault.example.com", host)))
	if err != nil {
		t.Fatal(err)
	}
	result, err := Run(t.Context(), set, Options{})
	if err != nil || result.Count(Error) != 1 {
		t.Fatalf("got %v, %+v", err, result)
	}
	// A mention and a URL are harmless in a code span, and nowhere else.
	outsideSpans := func(w io.Writer) error {
		_, err := strings.NewReplacer("`@team`", "", "`https://example.com`", "").WriteString(w, written(t, result.WriteMarkdown))
		return err
	}
	for forbidden, write := range map[string]func(io.Writer) error{
		"\x1b": result.WriteText, "\n::": result.WriteGitHub, "a,b: c.yaml,line": result.WriteGitHub,
		"<img>": result.WriteMarkdown, "[a]": result.WriteMarkdown, "@team": outsideSpans, "https://": outsideSpans,
		"a,b: c.yaml\"": func(w io.Writer) error { return result.WriteSARIF(w, "") },
	} {
		if got := written(t, write); strings.Contains(got, forbidden) || strings.Contains(got, token) {
			t.Errorf("the output contains %q or the token:\n%s", forbidden, got)
		}
	}
}
