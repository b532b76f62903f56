package nextstart

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const asHCL = `
disable_mlock = true
api_addr      = "https://vault-0.vault-internal:8200"
listener "tcp" {
  address = "[::]:8200"
}
listener "tcp" {
  address = "127.0.0.1:8100"
}
storage "raft" {
  path = "/vault/data"
  retry_join {
    leader_api_addr = "https://vault-0.vault-internal:8200"
  }
  retry_join {
    leader_api_addr = "https://vault-1.vault-internal:8200"
  }
}
`

const asJSON = `{"disable_mlock": true, "api_addr": "https://vault-0.vault-internal:8200", "listener": {"tcp": {"address": "[::]:8200"}}, "storage": {"raft": {"path": "/vault/data"}}}`

func TestCheckSyntax(t *testing.T) {
	for name, text := range map[string]string{"HCL": asHCL, "JSON": asJSON} {
		if err := CheckSyntax(text); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The chart wrote disable_mlock, and the user's values had it too (hashicorp/vault#31634).
func TestDuplicateSetting(t *testing.T) {
	err := CheckSyntax(strings.Replace(asHCL, "disable_mlock = true\n", "disable_mlock = true\ndisable_mlock = true\n", 1))
	if !errors.Is(err, ErrRepeated) || !strings.Contains(err.Error(), "disable_mlock") || !strings.Contains(err.Error(), "3:1") {
		t.Errorf("error %v, want one that names the setting and its line", err)
	}
}

func TestCheckRefuses(t *testing.T) {
	for _, text := range []string{`storage "raft" {`, "storage = = 1"} {
		if err := CheckSyntax(text); err == nil || errors.Is(err, ErrRepeated) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: error %v, want one sentence", text, err)
		}
	}
}

func TestWhichFilesConfigureAServer(t *testing.T) {
	for name, c := range map[string]struct {
		file, text string
		want       bool
	}{
		"HCL":          {"vault-config/vault.hcl", asHCL, true},
		"JSON":         {"vault-config/vault.json", asJSON, true},
		"one line":     {"vault-config/vault.json", `{"ui": true, "storage": {"raft": {}}}`, true},
		"broken":       {"vault-config/vault.hcl", `storage "raft" {`, true},
		"a policy":     {"policies/app.hcl", `path "kv/data/app" { capabilities = ["read"] }`, false},
		"Vault Agent":  {"agent/agent.hcl", "auto_auth {\n  method \"kubernetes\" {}\n}", false},
		"a dashboard":  {"grafana/vault.json", `{"panels": [{"title": "storage"}]}`, false},
		"another name": {"vault-config/README", asHCL, false},
	} {
		if got := podspec.HasConfigExtension(c.file) && vaulthcl.IsServerConfig(c.text); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
