package tenancy

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestTheProvisionersBounds(t *testing.T) {
	bounds := map[string][]string{"sys/raw": nil, "sys/audit": {"read", "sudo"}}
	for name, c := range map[string]struct {
		has  map[string][]string
		want string
	}{
		"nothing":           {map[string][]string{"sys/raw": {}, "sys/audit": {}}, ""},
		"what is allowed":   {map[string][]string{"sys/raw": {}, "sys/audit": {"sudo", "read"}}, ""},
		"storage":           {map[string][]string{"sys/raw": {"read", "list"}}, "can read, list sys/raw (want nothing)"},
		"more than to look": {map[string][]string{"sys/audit": {"read", "delete"}}, "can delete sys/audit (want read, sudo only)"},
		"root":              {map[string][]string{"sys/raw": {"root"}}, "can root sys/raw"},
	} {
		testutil.WantError(t, name, matchResult(c.has, stayWithin(bounds)), c.want)
	}
}

func TestAllowedRequestIsDetected(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	read := forbiddenRequest{request: request{http.MethodGet, "tenant-a-kv/data/x", nil}}
	child := forbiddenRequest{request: request{http.MethodPut, "auth/token/create", nil}, badRequest: true}
	for name, c := range map[string]struct {
		answer reply
		want   string
	}{
		"refused":           {reply{read, http.StatusForbidden, at}, ""},
		"read":              {reply{read, http.StatusOK, at}, "GET tenant-a-kv/data/x with the provisioner token got status 200 at 03:04:05.000, want 403"},
		"nothing there":     {reply{read, http.StatusNotFound, at}, "got status 404"},
		"asked for more":    {reply{read, http.StatusBadRequest, at}, "got status 400"},
		"more than a child": {reply{child, http.StatusBadRequest, at}, ""},
		"a child":           {reply{child, http.StatusOK, at}, "got status 200"},
	} {
		testutil.WantError(t, name, matchResult([]reply{c.answer}, allBeRejected()), c.want)
	}
	if err := replied([]reply{{read, 0, at}}); err == nil {
		t.Error("a missing response counts as a rejection")
	}
}

// With a real Vault, the stack's policy is within its bounds, and each extra rule is detected both by
// sys/capabilities-self and by requests.
func TestTheProvisionerPolicy(t *testing.T) {
	v := testvault.Start(t)
	written, err := policies.Load("")
	if err != nil {
		t.Fatal(err)
	}
	a, b := tenancy.NewTenant("a"), tenancy.NewTenant("b")
	bounds := boundsOf([]tenancy.Tenant{a, b})
	if err := v.Root().Sys().Mount(a.KV, &api.MountInput{Type: "kv-v2"}); err != nil {
		t.Fatal(err)
	}
	if err := v.Root().Sys().PutPolicy("admin", written["admin"]); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ more, requested, tried string }{
		"as it is":               {"", "", ""},
		"with databases":         {`path "tenant-database/+/config/*" { capabilities = ["create", "read", "update", "delete"] }` + "\n" + `path "tenant-database/+/roles/*" { capabilities = ["create", "read", "update", "delete"] }`, "", ""},
		"reads tenants' secrets": {`path "tenant-*" { capabilities = ["read"] }`, "read tenant-a-kv/data/app", "GET tenant-a-kv/data/vaultproof/ten-09"},
		"lists them":             {`path "+/metadata/*" { capabilities = ["list"] }`, "list tenant-a-kv/metadata", "LIST tenant-a-kv/metadata/"},
		"decrypts":               {`path "tenant-a-transit/*" { capabilities = ["update"] }`, "update tenant-a-transit/decrypt/app", "PUT tenant-a-transit/decrypt/app"},
		"seals":                  {`path "sys/seal" { capabilities = ["update", "sudo"] }`, "sys/seal (want nothing)", ""},
		"reads storage":          {`path "sys/raw/*" { capabilities = ["read", "list", "sudo"] }`, "sys/raw/core/keyring", "GET sys/raw/core/keyring"},
		"writes any policy":      {`path "sys/policies/acl/*" { capabilities = ["create", "update"] }`, "sys/policies/acl/root", "PUT sys/policies/acl/ten-09"},
		"mounts anything":        {`path "sys/mounts/*" { capabilities = ["create", "update"] }`, "sys/mounts/ten-09", "PUT sys/mounts/ten-09"},
		"makes orphans":          {`path "auth/token/create-orphan" { capabilities = ["update", "sudo"] }`, "auth/token/create-orphan", "PUT auth/token/create-orphan"},
	} {
		if err := v.Root().Sys().PutPolicy(policies.Provisioner, written[policies.Provisioner]+"\n"+c.more); err != nil {
			t.Fatal(err)
		}
		made, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policies.Provisioner}, NoDefaultPolicy: true, Period: "1h"})
		if err != nil {
			t.Fatal(err)
		}
		client := v.Client(made.Auth.ClientToken)
		if err := alive(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		has, err := capabilities(t.Context(), client, slices.Sorted(maps.Keys(bounds)))
		if err != nil {
			t.Fatal(err)
		}
		testutil.WantError(t, name+", asked", matchResult(has, stayWithin(bounds)), c.requested)
		var answers []reply
		for _, f := range forbiddenRequests(a) {
			answers = append(answers, f.try(t.Context(), client))
		}
		if err := replied(answers); err != nil {
			t.Fatal(err)
		}
		testutil.WantError(t, name+", tried", matchResult(answers, allBeRejected()), c.tried)
	}
	if err := alive(t.Context(), v.Client("hvs.nobody")); err == nil {
		t.Error("an invalid token counts as a token without permissions")
	}
}
