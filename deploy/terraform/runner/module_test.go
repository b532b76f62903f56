package runner_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

var must = testutil.Must

// provisioner creates a token with the stack's provisioner policy and additional rules.
func provisioner(t testing.TB, v *testvault.Vault, more string) string {
	t.Helper()
	written, err := policies.Load("")
	must(t, err)
	must(t, v.Root().Sys().PutPolicy(policies.Provisioner, written[policies.Provisioner]+more))
	made, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policies.Provisioner}, NoDefaultPolicy: true, Period: "1h"})
	must(t, err)
	return made.Auth.ClientToken
}

// withDatabase holds the additional provisioner rules for a tenant with a database.
const withDatabase = `
path "tenant-database/+/config/*" { capabilities = ["create", "read", "update", "delete"] }
path "tenant-database/+/roles/*" { capabilities = ["create", "read", "update", "delete"] }
`

// tenant opens the module for tenant a, with a database or without.
func tenant(t testing.TB, v *testvault.Vault, token string, database bool) *runner.Workspace {
	t.Helper()
	return terraformtest.Open(t, runner.Config{
		Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, token),
		Module: terraformtest.Module(t, terraform.Tenant), Variables: tenantVariables(t, database),
	})
}

func tenantVariables(t testing.TB, database bool) map[string]any {
	t.Helper()
	variables := terraformtest.Tenant(t, "a")
	if database {
		variables["database"] = map[string]any{"host": "127.0.0.1", "port": 1, "name": "shop", "username": "vault", "member_of": "shop", "ca": variables["kubernetes_ca"]}
	}
	return variables
}

func unchanged(t *testing.T, w *runner.Workspace, when string) {
	t.Helper()
	changes, err := w.Plan(t.Context())
	must(t, err)
	if len(changes) > 0 {
		t.Errorf("%s the plan is not empty: %v", when, changes)
	}
}

// TestTheTenantModule applies and destroys the module with the stack's provisioner policy.
func TestTheTenantModule(t *testing.T) {
	for name, database := range map[string]bool{"without a database": false, "with a database": true} {
		t.Run(name, func(t *testing.T) {
			v := testvault.Start(t)
			more := ""
			if database {
				more = withDatabase
			}
			w := tenant(t, v, provisioner(t, v, more), database)
			before := inventory(t, v)
			must(t, w.Apply(t.Context()))
			unchanged(t, w, "after an apply")
			outputs, err := w.Output(t.Context())
			must(t, err)
			for output, want := range map[string]string{"mount": `"tenant-a"`, "role": `"tenant-a-app"`, "policy": `"tenant-a-app"`, "kv": `"tenant-a-kv"`} {
				if string(outputs[output]) != want {
					t.Errorf("output %s is %s, want %s", output, outputs[output], want)
				}
			}
			tool, providers, err := w.Versions(t.Context())
			if err != nil || tool == "" || len(providers) != 1 {
				t.Errorf("versions %s and %v, error %v", tool, providers, err)
			}
			t.Logf("%s with %v", tool, providers)
			must(t, w.Destroy(t.Context()))
			if after := inventory(t, v); !slices.Equal(before, after) {
				t.Errorf("after the destroy, Vault has %v, want %v", after, before)
			}
		})
	}
}

// inventory lists all mounts, auth methods and policies.
func inventory(t *testing.T, v *testvault.Vault) []string {
	t.Helper()
	var all []string
	mounts, err := v.Root().Sys().ListMounts()
	must(t, err)
	auths, err := v.Root().Sys().ListAuth()
	must(t, err)
	written, err := v.Root().Sys().ListPolicies()
	must(t, err)
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		all = append(all, "mount "+path)
	}
	for _, path := range slices.Sorted(maps.Keys(auths)) {
		all = append(all, "auth "+path)
	}
	for _, name := range written {
		all = append(all, "policy "+name)
	}
	return all
}

// keep writes a secret for tenant a, and kept checks that it still exists.
func keep(t *testing.T, v *testvault.Vault) {
	t.Helper()
	_, err := v.Root().KVv2("tenant-a-kv").Put(t.Context(), "shop", map[string]any{"password": "precious"})
	must(t, err)
}

func kept(t *testing.T, v *testvault.Vault) {
	t.Helper()
	s, err := v.Root().KVv2("tenant-a-kv").Get(t.Context(), "shop")
	if err != nil || s.Data["password"] != "precious" {
		t.Errorf("the tenant's secret is gone: %v", err)
	}
}

// Two processes share a directory. One may fail, but nothing may be lost or left incomplete.
func TestConcurrentApplies(t *testing.T) {
	v := testvault.Start(t)
	config := runner.Config{
		Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, provisioner(t, v, "")), Dir: t.TempDir(),
		Module: terraformtest.Module(t, terraform.Tenant), Variables: tenantVariables(t, false),
	}
	must(t, terraformtest.Open(t, config).Apply(t.Context()))
	keep(t, v)
	errs := make(chan error)
	for _, seconds := range []int{600, 700} {
		each := config
		each.Variables = maps.Clone(config.Variables)
		each.Variables["token_ttl"] = seconds
		w := terraformtest.Open(t, each)
		go func() { errs <- w.Apply(t.Context()) }()
	}
	for range 2 {
		if err := <-errs; err != nil {
			t.Logf("one is refused: %v", err)
		}
	}
	w := terraformtest.Open(t, config)
	must(t, w.Apply(t.Context()))
	unchanged(t, w, "after one more apply")
	kept(t, v)
}

// BenchmarkTenant applies, plans and destroys one tenant.
func BenchmarkTenant(b *testing.B) {
	v := testvault.Start(b)
	w := tenant(b, v, provisioner(b, v, ""), false)
	for b.Loop() {
		must(b, w.Apply(b.Context()))
		changes, err := w.Plan(b.Context())
		if must(b, err); len(changes) > 0 {
			b.Fatal(changes)
		}
		must(b, w.Destroy(b.Context()))
	}
}
