package vaultaddr

import "testing"

func TestHas(t *testing.T) {
	names := Names{Namespace: "vault", Services: []string{"", "vault", "vault-active", "vault-internal"}, Headless: "vault-internal", Public: []string{"vault.example.com"}}
	for _, c := range []struct {
		address, from string
		want          bool
	}{
		{"http://vault:8200", "vault", true},
		{"http://vault:8200", "staging", false},
		{"https://vault-active.vault.svc.cluster.local.:8200/v1", "backup", true},
		{"https://vault.vault", "backup", true},
		{"https://vault.staging.svc:8200", "vault", false},
		{"https://vault-1.vault-internal:8200", "vault", true},
		{"https://$(POD).vault-internal.vault.svc:8200", "backup", true},
		{"https://vault.${NAMESPACE}.svc:8200", "vault", true},
		{"https://vault.${NAMESPACE}.svc:8200", "staging", false},
		{"https://transit.vault:8200", "vault", false},
		{"https://vault.vault.example.com", "vault", false},
		{"https://Vault.example.com", "backup", true},
	} {
		hosts := Hosts("VAULT_ADDR='" + c.address + "'")
		if len(hosts) != 1 || names.Has(hosts[0], c.from) != c.want {
			t.Errorf("%s from namespace %s: hosts %q, want a match: %t", c.address, c.from, hosts, c.want)
		}
	}
}
