package tenancy

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// The tenant comes from the real module, so this test fails if the module writes something that the sweep does not know.
func TestATenantIsSweptOnlyWithProof(t *testing.T) {
	t.Parallel()
	g, ctx, tool := NewWithT(t), t.Context(), terraformtest.ToolWithProvider(t)
	v := testvault.Start(t)
	root, tenant := v.Root(), tenancy.NewTenant(tenantA)
	written, err := policies.Load("")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(root.Sys().PutPolicy(policies.Provisioner, written[policies.Provisioner])).To(Succeed())
	token, err := root.Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policies.Provisioner}})
	g.Expect(err).NotTo(HaveOccurred())
	provisioner := v.Client(token.Auth.ClientToken)

	variables := terraformtest.Tenant(t, tenant.Name)
	variables["namespace"], variables["role"] = tenant.Namespace, tenant.Role
	variables["database"] = map[string]any{
		"host": "127.0.0.1", "port": 1, "name": "shop", "username": "vault", "member_of": "shop", "ca": variables["kubernetes_ca"],
	}
	artifacts, empty := t.TempDir(), t.TempDir()
	killedRun := func(id string) {
		w := terraformtest.Open(t, runner.Config{
			Tool: tool, Vault: terraformtest.Vault(t, v, provisioner.Token()), Module: terraformtest.Module(t, terraform.Tenant),
			Variables: variables, Dir: filepath.Join(artifacts, id, terraformDir, tenant.Name),
		})
		g.Expect(w.Apply(ctx)).To(Succeed())
	}
	objects := func() (n int) {
		for _, path := range []string{tenant.KV, tenant.Transit, tenant.Database, authPath(tenant)} {
			mount, err := vaultclient.ReadMount(ctx, root, path)
			g.Expect(err).NotTo(HaveOccurred())
			n += min(len(mount.Accessor), 1)
		}
		for _, name := range []string{tenant.Policy, tenant.Mount + "-database-owner"} {
			text, err := root.Sys().GetPolicy(name)
			g.Expect(err).NotTo(HaveOccurred())
			n += min(len(text), 1)
		}
		return n
	}
	expectKept := func(l leftovers, command string) {
		t.Helper()
		before := objects()
		_, err := l.remove(ctx, provisioner, tenant)
		g.Expect(err).To(And(Satisfy(owned.IsKept), MatchError(ContainSubstring(command))))
		g.Expect(objects()).To(Equal(before))
	}

	killedRun("r1")
	g.Expect(objects()).To(Equal(6))
	expectKept(leftovers{artifacts: empty}, "vault auth disable "+tenant.Mount)
	expectKept(leftovers{artifacts: empty, apiServer: "https://other.example"}, "vault secrets disable "+tenant.KV)
	original, err := root.Sys().GetPolicy(tenant.Policy)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(root.Sys().PutPolicy(tenant.Policy, original+`path "shop/*" { capabilities = ["read"] }`)).To(Succeed())
	expectKept(leftovers{artifacts: artifacts}, "vault delete sys/policies/acl/"+tenant.Policy)
	g.Expect(root.Sys().PutPolicy(tenant.Policy, original)).To(Succeed())
	g.Expect(leftovers{artifacts: artifacts}.remove(ctx, provisioner, tenant)).To(BeEmpty())
	g.Expect(objects()).To(BeZero())

	killedRun("r2")
	// roleLike can delete its copy of a role only if Vault returns the values as they were written.
	role, err := root.Logical().Read(rolePath(tenant, tenant.Role))
	g.Expect(err).NotTo(HaveOccurred())
	values := with(with(role.Data, "token_type", "batch"), "token_ttl", batchTokenTTL)
	values = with(values, "bound_service_account_names", []string{"b", "a"})
	roleCopy := vaultclient.Entry{Path: rolePath(tenant, "copy"), Values: values}
	g.Expect(roleCopy.Create(ctx, provisioner)).To(Succeed())
	g.Expect(roleCopy.Delete(ctx, provisioner)).To(Succeed())
	inCluster := leftovers{artifacts: empty, apiServer: variables["kubernetes_host"].(string)}
	g.Expect(inCluster.remove(ctx, provisioner, tenant)).To(BeEmpty())
	g.Expect(objects()).To(BeZero())

	// A real tenant takes the name while the old states still exist.
	g.Expect(root.Sys().Mount(tenant.KV, &api.MountInput{
		Type: "kv", Description: "Tenant " + tenant.Name + ": secrets that it keeps itself (state 7d1f).",
	})).To(Succeed())
	expectKept(leftovers{artifacts: artifacts, apiServer: inCluster.apiServer}, "vault secrets disable "+tenant.KV)
}
