package tenancy

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func TestDriftMustBeInThePlan(t *testing.T) {
	d := drift{what: "a role for every namespace", path: "auth/tenant-a/role/tenant-a-app", resource: "vault_generic_endpoint.role", field: "bound_service_account_namespaces"}
	update := func(address string, fields ...string) runner.Change {
		return runner.Change{Address: address, Actions: []string{"update"}, Fields: fields}
	}
	for name, c := range map[string]struct {
		changes []runner.Change
		want    string
	}{
		"found":            {[]runner.Change{update(d.resource, "audience", d.field)}, ""},
		"blind":            {nil, "a role for every namespace, written to auth/tenant-a/role/tenant-a-app at 03:04:05.000, is not in the plan (no changes), want a change to bound_service_account_namespaces"},
		"another field":    {[]runner.Change{update(d.resource, "token_ttl")}, "is not in the plan (update vault_generic_endpoint.role (token_ttl))"},
		"another resource": {[]runner.Change{update("vault_policy.app", "policy")}, "is not in the plan"},
		"more than that":   {[]runner.Change{update(d.resource, d.field), update("vault_policy.app", "policy")}, "the plan also contains: update vault_policy.app (policy)"},
	} {
		testutil.WantError(t, name, d.found(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), c.changes), c.want)
	}
}

func TestEveryDriftOfARoundMustBeInThePlan(t *testing.T) {
	all := rounds([]drift{
		{what: "wide", resource: "policy", field: "text"},
		{what: "more", resource: "role", field: "policies"},
		{what: "open", resource: "role", field: "namespaces"},
		{what: "reviewer", resource: "config", field: "jwt"},
	})
	if got, want := fmt.Sprintf("%q", all), `["wide, more, reviewer" "open"]`; got != want {
		t.Fatalf("rounds: %s, want %s", got, want)
	}
	update := func(address, field string) runner.Change {
		return runner.Change{Address: address, Actions: []string{"update"}, Fields: []string{field}}
	}
	policy, role, config := update("policy", "text"), update("role", "policies"), update("config", "jwt")
	for name, c := range map[string]struct {
		changes []runner.Change
		want    string
	}{
		"all found":      {[]runner.Change{config, policy, role}, ""},
		"last is missed": {[]runner.Change{policy, role}, "want a change to jwt in config"},
		"wrong field":    {[]runner.Change{config, policy, update("role", "ttl")}, "want a change to policies in role"},
		"extra change":   {[]runner.Change{config, policy, role, update("mount", "path")}, "the plan also contains: update mount"},
	} {
		testutil.WantError(t, name, matchResult(c.changes, detectDrifts(all[0], time.Now())), c.want)
	}
}

func TestASecondPlanMustBeEmpty(t *testing.T) {
	if err := matchResult([]runner.Change{}, beEmptyPlan(tenancy.NewTenant("a"), "after the first apply")); err != nil {
		t.Error(err)
	}
	err := matchResult([]runner.Change{{Address: "vault_mount.kv", Actions: []string{"delete", "create"}}}, beEmptyPlan(tenancy.NewTenant("a"), "after the first apply"))
	if err == nil || !strings.Contains(err.Error(), "after the first apply, the plan for tenant a has 1 changes (delete and create vault_mount.kv), want none") {
		t.Errorf("a plan that replaces an engine: %v", err)
	}
}

// With a real Vault and Terraform, a module that does not read the role back misses the drift, and the check fails.
func TestModuleThatMissesDriftIsDetected(t *testing.T) {
	tool := terraformtest.ToolWithProvider(t)
	v := testvault.Start(t)
	auth, err := terraform.FS.ReadFile("tenant/auth.tf")
	if err != nil {
		t.Fatal(err)
	}
	const reads = `resource "vault_generic_endpoint" "role" {`
	const blind = reads + "\n  disable_read = true"
	if !strings.Contains(string(auth), reads) {
		t.Fatalf("tenant/auth.tf does not contain %s", reads)
	}
	for name, c := range map[string]struct {
		text string
		want string
	}{
		"as it is": {string(auth), ""},
		"blind":    {strings.Replace(string(auth), reads, blind, 1), "a role for every namespace, written to auth/tenant-b/role/tenant-b-app"},
	} {
		module := fstest.MapFS{}
		for _, file := range []string{
			"versions.tf", "variables.tf", "policies.tf", "existing_policies.tf", "secrets.tf", "database.tf", "outputs.tf",
		} {
			text, err := terraform.FS.ReadFile("tenant/" + file)
			if err != nil {
				t.Fatal(err)
			}
			module[file] = &fstest.MapFile{Data: text}
		}
		module["auth.tf"] = &fstest.MapFile{Data: []byte(c.text)}
		w := terraformtest.Open(t, runner.Config{
			Tool: tool, Vault: terraformtest.Vault(t, v, v.Root().Token()), Module: module, Variables: terraformtest.Tenant(t, "b"),
		})
		testutil.WantError(t, name, missed(t, w, v.Root()), c.want)
		if err := w.Destroy(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// missed applies a module, widens its role and evaluates the plan.
func missed(t *testing.T, w *runner.Workspace, root *api.Client) error {
	t.Helper()
	if err := w.Apply(t.Context()); err != nil {
		t.Fatal(err)
	}
	tenant := tenancy.NewTenant("b")
	d := drift{what: "a role for every namespace", path: rolePath(tenant, tenant.Role), resource: "vault_generic_endpoint.role", field: "bound_service_account_namespaces"}
	read, err := root.Logical().Read(d.path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := root.Logical().Write(d.path, with(read.Data, d.field, []string{"*"})); err != nil {
		t.Fatal(err)
	}
	changes, err := w.Plan(t.Context())
	if err != nil {
		t.Fatal(fmt.Errorf("planning: %w", err))
	}
	return d.found(time.Now(), changes)
}
