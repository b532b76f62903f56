package restart

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

func TestTheNextStartReadsTheConfiguration(t *testing.T) {
	const validConfig = "disable_mlock = true\nstorage \"raft\" {\n  path = \"/vault/data\"\n}\n"
	twice := map[string]string{"vault-config/vault.hcl": validConfig + "disable_mlock = true\n", "vault-config/extra.hcl": validConfig}
	if err := readable(map[string]string{"vault-config/vault.hcl": validConfig}, true); err != nil {
		t.Errorf("a valid file: %v", err)
	}
	err := readable(twice, true)
	if err == nil || !strings.Contains(err.Error(), "ConfigMap vault-config/vault.hcl will fail to load at the next pod start") || !strings.Contains(err.Error(), "disable_mlock") {
		t.Errorf("a duplicate setting: %v", err)
	}
	if err := readable(twice, false); !errors.Is(err, nextstart.ErrRepeated) || strings.Contains(err.Error(), "will fail to load") {
		t.Errorf("the same for a Vault that accepts it: %v", err)
	}
	broken := map[string]string{"a/vault.hcl": "storage \"raft\" {\n", "b/vault.hcl": twice["vault-config/vault.hcl"]}
	if err := readable(broken, false); err == nil || errors.Is(err, nextstart.ErrRepeated) || !strings.Contains(err.Error(), "a/vault.hcl") {
		t.Errorf("an unterminated block: %v", err)
	}
}

func TestFilesLoadedAtStartup(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want bool
	}{
		"vault-config/vault.hcl":          {`storage "raft" {}`, true},
		"policies/app.hcl":                {`path "kv/data/app" { capabilities = ["read"] }`, false},
		"variable VAULT_LOCAL_CONFIG.hcl": {`{"ui": true, "backend": {"file": {"path": "/vault/file"}}}`, true},
	} {
		if got := startsWith(name, c.text); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
