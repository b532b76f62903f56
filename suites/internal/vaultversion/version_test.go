package vaultversion

import (
	"strings"
	"testing"
)

func TestImageFor(t *testing.T) {
	for _, c := range []struct{ present, to, want string }{
		{"hashicorp/vault:1.21.1", "2.0.4", "hashicorp/vault:2.0.4"},
		{"registry:5000/vault", "2.0.4", "registry:5000/vault:2.0.4"},
		{"registry:5000/vault:1@sha256:00", "2.0.4", "registry:5000/vault:2.0.4"},
		{"hashicorp/vault:1.21.1", "own/vault:2", "own/vault:2"},
		{"hashicorp/vault:1.21.1", "v2.0.4", "hashicorp/vault:2.0.4"},
		{"own/vault:v1.21.1", "v2.0.4", "own/vault:v2.0.4"},
		{"registry.connect.redhat.com/hashicorp/vault:1.18.1-ubi", "2.0.4", "registry.connect.redhat.com/hashicorp/vault:2.0.4-ubi"},
		{"hashicorp/vault-enterprise:1.21.2-ent", "2.0.4", "hashicorp/vault-enterprise:2.0.4-ent"},
		{"hashicorp/vault-enterprise:1.21.2-ent.hsm.fips1403-ubi", "v2.0.4", "hashicorp/vault-enterprise:2.0.4-ent.hsm.fips1403-ubi"},
		{"hashicorp/vault-enterprise:1.21.2-ent.hsm", "2.0.4-ent", "hashicorp/vault-enterprise:2.0.4-ent"},
		{"own/vault:1.21.1-rc1", "2.0.4", "own/vault:2.0.4"},
	} {
		if got, err := ImageFor(c.present, c.to); got != c.want || err != nil {
			t.Errorf("from %s to %s: %s (%v), want %s", c.present, c.to, got, err, c.want)
		}
	}
	for _, to := range []string{"hashicorp/vault:2.0.4 ", "Hashicorp/Vault:2", "2 .0", "https://example.org/vault:2"} {
		if _, err := ImageFor("hashicorp/vault:1.21.1", to); err == nil || !strings.Contains(err.Error(), "invalid --to") {
			t.Errorf("%q was accepted as an image: %v", to, err)
		}
	}
	if _, err := ImageFor("", "2.0.4"); err == nil || !strings.Contains(err.Error(), "-to") {
		t.Errorf("without an image: %v", err)
	}
}
