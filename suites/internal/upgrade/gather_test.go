package upgrade

import (
	"testing"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestTheShippedPolicyReadsEveryPart(t *testing.T) {
	vault := testvault.Start(t)
	root := vault.Root()
	write := func(path string, data map[string]any) {
		t.Helper()
		if _, err := root.Logical().Write(path, data); err != nil {
			t.Fatal(err)
		}
	}
	for _, engine := range []string{"pki", "ssh"} {
		write("sys/mounts/"+engine, map[string]any{"type": engine})
	}
	write("pki/root/generate/internal", map[string]any{"common_name": "test", "key_type": "ec", "ttl": "48h"})
	write("sys/auth/jwt", map[string]any{"type": "jwt"})
	for _, mount := range []string{"kubernetes", "clusters/prod"} {
		write("sys/auth/"+mount, map[string]any{"type": "kubernetes"})
		write("auth/"+mount+"/role/app", map[string]any{"bound_service_account_names": "app", "bound_service_account_namespaces": "app"})
	}
	write("identity/entity", map[string]any{"name": "alice"})
	write("identity/group", map[string]any{"name": "dev"})

	read := func(parts access.Parts) *facts {
		f, client := &facts{unread: map[part]string{}}, vault.Client(accesstest.Token(t, root, parts))
		f.note(partAudit, f.readAudit(t.Context(), client))
		f.readOwn(t.Context(), client)
		f.readNamespaces(t.Context(), client, func() (target.Traits, error) { return target.Traits{}, nil })
		return f
	}
	if f := read(access.UpgradeCheck); len(f.unread) > 0 || len(f.roles[partKubernetesRoles]) != 2 || len(f.keys) == 0 {
		t.Errorf("unread %v, roles %v, keys %v", f.unread, f.roles, f.keys)
	}
	// The parts of the gate repeat some paths, which neither Vault nor the check may take for a duplicate.
	if f := read(access.UpgradeGate); len(f.unread) > 0 || len(duplicatePolicyAttributes(f)) > 0 {
		t.Errorf("with the policy of the gate: unread %v, duplicates %v", f.unread, duplicatePolicyAttributes(f))
	}
	if f := read(access.Parts{"base"}); f.unread[partPolicies] == "" || f.unread[partKubernetesRoles] == "" {
		t.Errorf("without the policy of the check, only %v is unread", f.unread)
	}
}
