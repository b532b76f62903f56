//go:build !race

// These tests are about what Terraform and Vault do in their own processes, which the race detector does not see.
// `make unit` runs them without it.

package runner_test

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// TestDriftIsFoundAndRepaired changes Vault outside Terraform, in every way that would widen a tenant's permissions or
// who can log in as the tenant.
func TestDriftIsFoundAndRepaired(t *testing.T) {
	v := testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, withDatabase), true)
	must(t, w.Apply(t.Context()))
	role, config := "auth/tenant-a/role/tenant-a-app", "auth/tenant-a/config"
	for _, drift := range []struct {
		path, field string
		value       any
	}{
		{role, "bound_service_account_names", "*"},
		{role, "bound_service_account_namespaces", "*"},
		{role, "bound_service_account_namespace_selector", `{"matchLabels":{"a":"b"}}`},
		{role, "audience", "somebody"},
		{role, "token_policies", []string{"tenant-a-app", "admin"}},
		{role, "token_max_ttl", 86400},
		{role, "token_period", 60},
		{role, "token_no_default_policy", false},
		{role, "alias_name_source", "serviceaccount_name"},
		{config, "kubernetes_host", "https://198.51.100.1"},
		{config, "token_reviewer_jwt", "eyJhbGciOiJub25lIn0.e30."}, // last, because Vault does not return it
		{"tenant-database/a/roles/tenant-a-app", "max_ttl", 2000},
		{"tenant-database/a/config/tenant-a", "allowed_roles", "*"},
	} {
		set(t, v, drift.path, drift.field, drift.value)
	}
	must(t, v.Root().Sys().PutPolicy("tenant-a-app", `path "tenant-*" { capabilities = ["read"] }`))
	must(t, v.Root().Sys().Unmount("tenant-a-transit"))

	changes, err := w.Plan(t.Context())
	must(t, err)
	planned := map[string]string{}
	for _, change := range changes {
		planned[change.Address] = change.String()
	}
	for address, fields := range map[string][]string{
		"vault_policy.app": {"update", "policy"},
		"vault_generic_endpoint.role": {"bound_service_account_names", "bound_service_account_namespaces", "bound_service_account_namespace_selector", "audience",
			"token_policies", "token_max_ttl", "token_period", "token_no_default_policy", "alias_name_source"},
		"vault_generic_endpoint.config":        {"token_reviewer_jwt_set", "kubernetes_host"},
		"vault_generic_endpoint.accounts[0]":   {"max_ttl"},
		"vault_generic_endpoint.connection[0]": {"allowed_roles"},
		"vault_mount.transit":                  {"create"},
	} {
		for _, field := range fields {
			if !strings.Contains(planned[address], field) {
				t.Errorf("the plan for %s is %q, want %s", address, planned[address], field)
			}
		}
	}
	if len(planned) != 6 {
		t.Errorf("the plan is %v, want six changes", changes)
	}
	must(t, w.Apply(t.Context()))
	unchanged(t, w, "after the repair")
	must(t, w.Destroy(t.Context()))
}

// set changes one field at a path.
func set(t *testing.T, v *testvault.Vault, path, field string, value any) {
	t.Helper()
	s, err := v.Root().Logical().Read(path)
	must(t, err)
	data := maps.Clone(s.Data)
	if path == "tenant-database/a/config/tenant-a" {
		data = map[string]any{} // this endpoint merges the given fields
	}
	data[field] = value
	_, err = v.Root().Logical().Write(path, data)
	must(t, err)
}

// A later apply keeps the password that the database owner set, and the owner has no other permissions.
func TestApplyKeepsTheDatabasePassword(t *testing.T) {
	v := testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, withDatabase), true)
	must(t, w.Apply(t.Context()))
	made, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{"tenant-a-database-owner"}, NoDefaultPolicy: true})
	must(t, err)
	owner := v.Client(made.Auth.ClientToken).Logical()
	_, err = owner.Write("tenant-database/a/config/tenant-a", map[string]any{"password": "a password that nobody knows"})
	must(t, err)
	for what, refused := range map[string]func() error{
		"redirect Vault to another host": func() error {
			_, err := owner.Write("tenant-database/a/config/tenant-a", map[string]any{"connection_url": "postgresql://{{username}}:{{password}}@127.0.0.1:1/shop"})
			return err
		},
		"get an account": func() error { _, err := owner.Read("tenant-database/a/creds/tenant-a-app"); return err },
		"change the role": func() error {
			_, err := owner.Write("tenant-database/a/roles/tenant-a-app", map[string]any{"max_ttl": 60})
			return err
		},
		"read the configuration": func() error { _, err := owner.Read("tenant-database/a/config/tenant-a"); return err },
	} {
		if err := refused(); err == nil || !strings.Contains(err.Error(), "403") {
			t.Errorf("the owner of the database may %s: %v", what, err)
		}
	}
	unchanged(t, w, "after the owner has set the password")
	_, err = v.Root().Logical().Write("tenant-database/a/config/tenant-a", map[string]any{"allowed_roles": "*"})
	must(t, err)
	must(t, w.Apply(t.Context()))
	state, err := os.ReadFile(filepath.Join(w.Dir(), "module", "terraform.tfstate"))
	if err != nil || strings.Contains(string(state), "nobody knows") {
		t.Errorf("the password is in the state (%v)", err)
	}
	// Rotation checks for the password first, and Vault reports if it is missing.
	_, err = v.Root().Logical().Write("tenant-database/a/rotate-root/tenant-a", nil)
	if err == nil || strings.Contains(err.Error(), "missing from the configuration") {
		t.Errorf("the password is gone after an apply: %v", err)
	}
}

// Vault created a mount and crashed before responding, so the state lacks the mount.
func TestInterruptedApplyIsCompleted(t *testing.T) {
	v := testvault.Start(t)
	w := tenant(t, v, provisioner(t, v, ""), false)
	must(t, w.Apply(t.Context()))
	keep(t, v)
	forget(t, w, "vault_mount.kv", "vault_auth_backend.kubernetes")
	markInterrupted(t, w)
	must(t, w.Apply(t.Context()))
	kept(t, v)
	unchanged(t, w, "after the apply that took over")
}

// forget removes resources from the state.
func forget(t *testing.T, w *runner.Workspace, addresses ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), terraformtest.Tool(t).Binary, append([]string{"state", "rm"}, addresses...)...)
	command.Dir = filepath.Join(w.Dir(), "module")
	command.Env = append(os.Environ(), "TF_CLI_CONFIG_FILE="+filepath.Join(w.Dir(), "settings.tfrc"))
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// markInterrupted simulates an interrupted apply that started on a Vault without mounts.
func markInterrupted(t *testing.T, w *runner.Workspace) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(w.Dir(), "pending"), []byte("[]"), 0o600))
}

// Neither another apply nor a destroy may import or delete a foreign mount.
func TestForeignMountsAreKept(t *testing.T) {
	for name, make := range map[string]func(*testing.T, *testvault.Vault, *runner.Workspace, string){
		"an engine that was created manually": func(t *testing.T, v *testvault.Vault, _ *runner.Workspace, _ string) {
			must(t, v.Root().Sys().Mount("tenant-a-kv", &api.MountInput{Type: "kv-v2", Description: "by hand"}))
		},
		"the tenant, applied at the same time with a state of its own": func(t *testing.T, v *testvault.Vault, w *runner.Workspace, token string) {
			markInterrupted(t, w)
			must(t, tenant(t, v, token, false).Apply(t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := testvault.Start(t)
			token := provisioner(t, v, "")
			w := tenant(t, v, token, false)
			make(t, v, w, token)
			keep(t, v)
			before := inventory(t, v)
			for _, which := range []string{"the first", "a second"} {
				if err := w.Apply(t.Context()); err == nil || !strings.Contains(err.Error(), "already in use") {
					t.Errorf("%s apply: %v", which, err)
				}
			}
			must(t, w.Destroy(t.Context()))
			kept(t, v)
			if after := inventory(t, v); !slices.Equal(before, after) {
				t.Errorf("there is %v, want %v", after, before)
			}
		})
	}
}

// The tenant was created by an earlier release's module, which is in testdata.
func TestAStateOfAnEarlierRelease(t *testing.T) {
	for _, release := range []string{"587d857", "2a22b93b", "f58192fb"} {
		t.Run(release, func(t *testing.T) { updateRelease(t, release) })
	}
}

func updateRelease(t *testing.T, release string) {
	v := testvault.Start(t)
	variables := tenantVariables(t, true)
	delete(variables["database"].(map[string]any), "ca")
	config := runner.Config{
		Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, provisioner(t, v, withDatabase)), Dir: t.TempDir(),
		Module: os.DirFS("testdata/" + release), Variables: variables,
	}
	must(t, terraformtest.Open(t, config).Apply(t.Context()))
	keep(t, v)
	config.Module = terraformtest.Module(t, terraform.Tenant)
	w := terraformtest.Open(t, config)
	changes, err := w.Plan(t.Context())
	must(t, err)
	for _, change := range changes {
		if slices.Contains(change.Actions, "delete") {
			t.Errorf("the first apply of this release would %s", change)
		}
	}
	must(t, w.Apply(t.Context()))
	kept(t, v)
	unchanged(t, w, "after the first apply of this release")
	must(t, w.Destroy(t.Context()))
}

// Changing the mounts' descriptions or the tenant's name must not delete its data.
func TestRenamingDoesNotDeleteATenant(t *testing.T) {
	v := testvault.Start(t)
	config := runner.Config{
		Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, provisioner(t, v, withDatabase)), Dir: t.TempDir(),
		Module: terraformtest.Module(t, terraform.Tenant), Variables: tenantVariables(t, true),
	}
	w := terraformtest.Open(t, config)
	must(t, w.Apply(t.Context()))
	keep(t, v)
	text, shown := "owner: team shop", "unauth"
	for _, path := range []string{"tenant-a-kv", "tenant-a-transit", "tenant-database/a", "auth/tenant-a"} {
		must(t, v.Root().Sys().TuneMountAllowNil(path, api.TuneMountConfigInput{Description: &text}))
	}
	must(t, v.Root().Sys().TuneMountAllowNil("auth/tenant-a", api.TuneMountConfigInput{ListingVisibility: &shown}))
	unchanged(t, w, "with other descriptions")

	config.Variables = maps.Clone(config.Variables)
	config.Variables["name"] = "b"
	renamed := terraformtest.Open(t, config)
	_, err := renamed.Plan(t.Context())
	for what, err := range map[string]error{"a plan": err, "an apply": renamed.Apply(t.Context())} {
		if err == nil || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), "This state belongs to tenant-a") {
			t.Errorf("%s with another name: %v", what, err)
		}
	}
	kept(t, v)
	config.Variables["name"] = "a"
	unchanged(t, terraformtest.Open(t, config), "with its name again")
}

// TestTheAdminModule applies the module as an admin, and checks that the provisioner cannot.
func TestTheAdminModule(t *testing.T) {
	v := testvault.Start(t)
	written, err := policies.Load("")
	must(t, err)
	must(t, v.Root().Sys().PutPolicy("admin", written["admin"]))
	made, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{"admin"}, NoDefaultPolicy: true})
	must(t, err)
	config := func(token string) runner.Config {
		return runner.Config{
			Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, token), Module: terraformtest.Module(t, terraform.Admin),
			Variables: map[string]any{"service_accounts": []string{"vault-admin@example.iam.gserviceaccount.com", "another@example.iam.gserviceaccount.com"}},
		}
	}
	if err := terraformtest.Open(t, config(provisioner(t, v, ""))).Apply(t.Context()); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("the provisioner decides who is an admin: %v", err)
	}
	w := terraformtest.Open(t, config(made.Auth.ClientToken))
	must(t, w.Apply(t.Context()))
	text, shown := "ask Alice", "unauth"
	must(t, v.Root().Sys().TuneMountAllowNil("auth/gcp", api.TuneMountConfigInput{Description: &text}))
	unchanged(t, w, "with another description")
	must(t, v.Root().Sys().TuneMountAllowNil("auth/gcp", api.TuneMountConfigInput{ListingVisibility: &shown}))
	must(t, w.Apply(t.Context())) // may replace the mount
	unchanged(t, w, "after that apply, without which no admin gets in,")
	_, err = v.Root().Logical().Write("auth/gcp/role/admin", map[string]any{"type": "iam", "bound_service_accounts": []string{"*"}})
	must(t, err)
	changes, err := w.Plan(t.Context())
	if must(t, err); len(changes) != 1 || !strings.Contains(changes[0].String(), "bound_service_accounts") {
		t.Errorf("any account can log in as an admin, but the plan is %v", changes)
	}
	must(t, w.Destroy(t.Context()))
}
