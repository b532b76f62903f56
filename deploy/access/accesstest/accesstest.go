// Package accesstest creates Vault tokens with exactly the policies of package access.
// Not intended for use outside vaultproof.
package accesstest

import (
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/access"
)

// Policy is the name of the policy that Token writes.
const Policy = "vaultproof-access"

// Token returns a token without the default policy. root must have a root token.
func Token(t testing.TB, root *api.Client, parts access.Parts) string {
	t.Helper()
	if err := root.Sys().PutPolicyWithContext(t.Context(), Policy, parts.Policy()); err != nil {
		t.Fatal(err)
	}
	made, err := root.Auth().Token().CreateOrphanWithContext(t.Context(), &api.TokenCreateRequest{Policies: []string{Policy}, NoDefaultPolicy: true, TTL: "24h"})
	if err != nil {
		t.Fatal(err)
	}
	return made.Auth.ClientToken
}
