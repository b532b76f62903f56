package cli

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
)

// hostile is the content of a double-quoted YAML string. injected matches each of its effects on the output.
const hostile = `x\nFORGED\n::error::a\r\e[2J\u009b\u202e ##[error]b ##vso[c]`

var injected = regexp.MustCompile(`(?m)^\s*(FORGED|::error::)|[\r\x1b\x{9b}\x{202e}]|##\w*\[`)

// printed returns everything that the program prints for a command line.
func printed(t *testing.T, args ...string) string {
	t.Helper()
	out, log, err := execute(t, args...)
	var last strings.Builder
	if err != nil {
		printError(&last, err)
	}
	return out + log + last.String()
}

func validManifests(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../lint/testdata/vault.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// manifestCommands are the command lines that read manifests without a cluster. The path follows.
var manifestCommands = []string{
	"lint", "lint -o json", "lint -o sarif", "lint -o markdown", "lint -o github", "lint --to 2.0.5", "certify -v --dry-run --manifests",
}

func TestInputCannotControlTheOutput(t *testing.T) {
	isolate(t)
	validYAML, quoted := validManifests(t), `"`+hostile+`"`
	workload := strings.Replace(validYAML, "  name: vault\n  namespace", "  name: "+quoted+"\n  namespace", 1)
	for name, c := range map[string]struct{ file, text string }{
		"workload name": {"a.yaml", workload},
		"refusal":       {"a.yaml", strings.Replace(workload, "replicas: 3", "replicas: [3]", 1)},
		"duplicate key": {"a.yaml", strings.Replace(validYAML, "metadata: {name: vault-config}", "metadata: {name: vault-config, labels: {"+quoted+": a, "+quoted+": b}}", 1)},
		"kind":          {"a.yaml", validYAML + "---\n{apiVersion: v1, kind: " + quoted + ", metadata: {name: a}}"},
		"file name":     {"\nFORGED\n::error::\x1b[2J\u202e##[error].yaml", strings.Replace(validYAML, "replicas: 3", "replicas: 4\n  replicas: 2", 1)},
	} {
		path := writeFile(t, t.TempDir(), c.file, c.text)
		for _, command := range manifestCommands {
			got := printed(t, append(strings.Fields(command), path)...)
			got = strings.ReplaceAll(got, "\n      FORGED", " FORGED") // lint may wrap its own line before any word
			if !strings.Contains(got, "FORGED") || injected.MatchString(got) {
				t.Errorf("%s, %s: the text is missing, or %q is not escaped:\n%s", name, command, injected.FindString(got), got)
			}
		}
	}
}

func TestAnErrorCannotControlTheOutput(t *testing.T) {
	var out strings.Builder
	printError(&out, errors.New("first\nFORGED\n::error::\x1b[2J"))
	if want := "vaultproof: first\n  | FORGED\n  | ::error::\\u001b[2J\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestSyntaxErrorsPrintNoValue(t *testing.T) {
	isolate(t)
	const secret = "hunter2"
	validYAML := validManifests(t)
	for _, setting := range []string{"secret_key = " + secret, secret + " ", `secret_key = "` + secret} {
		path := writeFile(t, t.TempDir(), "a.yaml", strings.Replace(validYAML, `seal "awskms" {}`, `seal "awskms" { `+setting+" }", 1))
		for _, command := range manifestCommands {
			if got := printed(t, append(strings.Fields(command), path)...); strings.Contains(got, secret) || !strings.Contains(got, "valid HCL") {
				t.Errorf("%s with %s:\n%s", command, setting, got)
			}
		}
	}
	for _, value := range []string{"*" + secret, "!!int " + secret, "{[" + secret + "]: a}"} {
		path := writeFile(t, t.TempDir(), "a.yaml", "port: "+value+"\n")
		for _, command := range []string{"describe --kubeconfig", "describe --target", "lint"} {
			if got := printed(t, append(strings.Fields(command), path)...); strings.Contains(got, secret) || !strings.Contains(got, path) {
				t.Errorf("%s with %s: %s", command, value, got)
			}
		}
	}
}
