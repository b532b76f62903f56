package alert

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// With only the provisioner's permissions, the recorder gets a token that can read metrics and nothing else, and leaves
// nothing behind.
func TestAccessWithARealVault(t *testing.T) {
	v := testvault.Start(t)
	policy, err := os.ReadFile("../../../../bootstrap/policies/provisioner.hcl")
	testutil.Must(t, err)
	testutil.Must(t, v.Root().Sys().PutPolicy("provisioner", string(policy)))
	made, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{"provisioner"}, NoDefaultPolicy: true})
	testutil.Must(t, err)
	provisioner := v.Client(made.Auth.ClientToken)

	token, err := grant(t.Context(), provisioner)
	testutil.Must(t, err)
	// This Vault has no telemetry stanza, so it returns its metrics as JSON.
	metrics := func() error {
		answer, err := v.Client(token).Logical().ReadRawWithContext(t.Context(), "sys/metrics")
		if err == nil {
			answer.Body.Close()
		}
		return err
	}
	testutil.Must(t, metrics())
	if _, err := v.Client(token).Sys().ListMounts(); err == nil {
		t.Error("the token reads more than metrics")
	}
	testutil.Must(t, revoke(t.Context(), provisioner, token))
	if metrics() == nil {
		t.Error("the token is still valid after its revocation")
	}
	policies, err := v.Root().Sys().ListPolicies()
	testutil.Must(t, err)
	if slices.ContainsFunc(policies, func(name string) bool { return strings.HasPrefix(name, accessName) }) {
		t.Error("its policy is left")
	}
}
