package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

func TestExplain(t *testing.T) {
	checks := conformance.Checks()
	check := checks[slices.IndexFunc(checks, func(c conformance.Check) bool { return c.ID == "RES-01" })]
	out, _, err := execute(t, "explain", "res-01")
	for _, want := range []string{"RES-01 (MUST", check.Assertion, check.Remediation.Impact, check.Remediation.Fix, check.Breaks, "at the 95th percentile"} {
		if err != nil || want == "" || !strings.Contains(oneLine(out), oneLine(want)) {
			t.Errorf("%q is missing (%v):\n%s", want, err, out)
		}
	}
	e := executeJSON[explanation](t, "explain", "RES-01", "-o", "json")
	if e.ID != "RES-01" || e.Budget != check.Budget.P95.Seconds() || !slices.Contains(e.Profiles, "failover") || slices.Contains(e.Profiles, "smoke") {
		t.Errorf("as JSON: %+v", e)
	}
	for id, want := range map[string]string{
		"TSL-01":     "certify --list",
		"TLS01":      "did you mean TLS-01?",
		"tls-1":      "did you mean TLS-01?",
		"next-start": "see suites/docs/lint.md",
		"downgrade":  "see suites/docs/lint.md",
		"manifests":  "see suites/docs/lint.md",
	} {
		if _, _, err := execute(t, "explain", id); ExitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", id, err, want)
		}
	}
}

func TestHelpVersionAndCompletion(t *testing.T) {
	for line, want := range map[string]string{
		"version":                             "vaultproof " + images.OwnVersion,
		"--version":                           "vaultproof " + images.OwnVersion,
		"version -o json":                     `"version": "` + images.OwnVersion,
		"--help":                              "Test a Vault:",
		"help upgrade run":                    "--snapshot",
		"completion bash":                     "bash completion",
		"__complete cert":                     "certify\t",
		"__complete explain tls-0":            "TLS-01\t",
		"__complete certify --profile smo":    "smoke\n",
		"__complete describe --token-from-en": "--token-from-env\t",
	} {
		if out, _, err := execute(t, strings.Fields(line)...); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v, want %q in:\n%s", line, err, want, out)
		}
	}
	help, _, _ := execute(t, "--help")
	for _, name := range []string{pauseDuringName, "tenant-up", "up", "cluster-down", "plain"} {
		if strings.Contains(help, "\n  "+name+" ") {
			t.Errorf("the help lists %s, which maintains the kind cluster:\n%s", name, help)
		}
	}
}

func TestExplainCoversTheReadinessFindings(t *testing.T) {
	out, _, err := execute(t, "explain", "OPS-12")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"readiness probe that takes more than 8s", "Not all Vault pods can start"} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%q is missing from:\n%s", want, out)
		}
	}
}

func TestExplainListsEveryTitleOfACheck(t *testing.T) {
	out, _, err := execute(t, "explain", "ISO-07")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"Vault's service account has excessive permissions",
		"Vault cannot label its pods (cause cannot-label-pods) Fix: Bind a Role",
		"A pod with an empty volume cannot find its peers",
		"Vault does not start without its service account token",
	} {
		if !strings.Contains(oneLine(out), want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
	if e := executeJSON[explanation](t, "explain", "ISO-07", "-o", "json"); len(e.OtherProblems) != 3 {
		t.Errorf("as JSON, got the other problems %+v, want 3", e.OtherProblems)
	}
}

func TestExplainListsTheTitlesOfThePromises(t *testing.T) {
	for _, c := range []struct{ check, want string }{
		{"REH-06", "A restarted Vault exits before it is unsealed (cause exits-before-unseal) Fix: Read the error"},
		{"REH-06", "The liveness probe restarts Vault before it is unsealed (cause stays-sealed)"},
		{"RES-10", "A pod was initialized as a second Vault"},
		{"OPS-08", "A restart or a fault writes a secret to a log (cause secret-in-log)"},
		{"ISO-11", "are stored in a file in its pod (cause keys-stored-in-file)"},
	} {
		out, _, err := execute(t, "explain", c.check)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(oneLine(out), c.want) {
			t.Errorf("%q is missing:\n%s", c.want, out)
		}
	}
}
