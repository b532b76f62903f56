package lint

import (
	"slices"
	"strings"
	"testing"
)

// withSecondFile adds a copy of the configuration with another data path as vault_new.hcl.
func withSecondFile(dataPath string) []string {
	_, config, _ := strings.Cut(validManifests, "  vault.hcl: |\n")
	config, _, _ = strings.Cut(config, "---\n")
	const end = "    service_registration \"kubernetes\" {}\n"
	return []string{end, end + "  vault_new.hcl: |\n" + strings.Replace(config, "/vault/data", dataPath, 1)}
}

func TestFilesThatVaultDoesNotLoadDecideNothing(t *testing.T) {
	const start = "vault server -config=/vault/config/vault.hcl"
	and := slices.Concat[[]string]
	lost := edited(t, and(withShell(start), []string{raftPath, `path = "/tmp/data"`}, withSecondFile("/vault/data"))...)
	wantMessage(t, run(t, lost, Options{}), Error, "OPS-21", "/tmp/data")

	branches := func(other string) []string {
		return withShell("if [ -f /x ]; then exec " + start + "; else exec " + other + "; fi")
	}
	for name, edits := range map[string][]string{
		"an unused file":         and(withShell(start), withSecondFile("/tmp/data")),
		"one file in two starts": branches(start + " -log-format=json"),
		"a file for each start":  and(branches("vault server -config=/vault/config/vault_new.hcl"), withSecondFile("/vault/data")),
		"a diagnosis first":      withShell("vault operator diagnose -config=/vault/config/vault.hcl; exec " + start),
	} {
		if found := configFindings(run(t, edited(t, edits...), Options{})); len(found) > 0 {
			t.Errorf("%s:%s", name, describe(found))
		}
	}
}

func TestANameDoesNotMakeAnUnsealer(t *testing.T) {
	text := edited(t, append(withSeal(""), withSidecar("unseal-reminder", "command: [sleep, infinity], ")...)...)
	wantMessage(t, run(t, text, Options{}), Error, "OPS-19", "manual unseal")
}
