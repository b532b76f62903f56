package target

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnvToken(t *testing.T) {
	for name, c := range map[string]struct{ variable, file, token, source, err string }{
		"the variable comes first": {"hvs.secret1\n", "hvs.secret2", "hvs.secret1", "$VAULT_TOKEN", ""},
		"the file":                 {"", "hvs.secret2\n", "hvs.secret2", "~/.vault-token", ""},
		"neither":                  {"", "", "", "", "found no token"},
		"more than a token":        {`{"root_token":"hvs.secret1"}`, "hvs.secret2", "", "", "$VAULT_TOKEN must contain only"},
		"null from jq":             {"null", "", "", "", "$VAULT_TOKEN must contain only"},
	} {
		home := t.TempDir()
		t.Setenv("HOME", home)
		t.Setenv("VAULT_TOKEN", c.variable)
		if c.file != "" {
			if err := os.WriteFile(filepath.Join(home, ".vault-token"), []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		token, source, err := envToken()
		if string(token) != c.token || source != c.source || (err != nil) != (c.err != "") {
			t.Errorf("%s: %q from %q (%v)", name, token, source, err)
		}
		if err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s: %v, want %q without the token", name, err, c.err)
		}
	}
}

func TestEnvTokenIsUsedAndNeverRecorded(t *testing.T) {
	t.Setenv("VAULT_TOKEN", "hvs.secret")
	found := helmRaft().find(t, File{})
	if err := found.discover(t.Context(), File{TokenFile: "absent"}, Options{TokenFromEnv: true, ReadOnly: true}); err != nil {
		t.Fatal(err)
	}
	if token, err := found.ProvisionerToken(t.Context()); err != nil || string(token) != "hvs.secret" {
		t.Errorf("the token is not used (%v)", err)
	}
	file, err := found.File()
	if recorded := fmt.Sprint(file, found.Found(), found.Unseen()); err != nil || strings.Contains(recorded, "hvs.secret") || !strings.Contains(recorded, "$VAULT_TOKEN") {
		t.Errorf("recorded %s (%v), want only the source of the token", recorded, err)
	}
}
