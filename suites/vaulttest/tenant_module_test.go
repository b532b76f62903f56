package vaulttest

import (
	"context"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/deploy/terraform/terraformtest"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

const (
	shopRole   = "auth/tenant-shop/role/tenant-shop-app"
	shopPolicy = policiesPath + "tenant-shop-app"
	shopConfig = "tenant-database/shop/config/tenant-shop"
)

// shopVault is a real Vault in which tests and an operator create the tenant shop with Terraform.
type shopVault struct {
	*WithT
	t         *testing.T
	root      *api.Client
	module    *tenantModule
	usage     *usage
	variables map[string]any
}

func startShopVault(t *testing.T) *shopVault {
	g, v := NewWithT(t), testvault.Start(t)
	texts, err := policies.Load("")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(v.Root().Sys().PutPolicy(policies.Provisioner, texts[policies.Provisioner])).To(Succeed())
	login, err := v.Root().Auth().Token().CreateOrphan(&api.TokenCreateRequest{Policies: []string{policies.Provisioner}})
	g.Expect(err).NotTo(HaveOccurred())
	s := &shopVault{WithT: g, t: t, root: v.Root(), usage: newUsage(), variables: terraformtest.Tenant(t, "shop")}
	s.variables["kubernetes_host"] = "https://127.0.0.1:1"
	s.variables["database"] = map[string]any{"host": "127.0.0.1", "port": 1, "name": "app", "username": "vault", "member_of": "app"}
	s.module = &tenantModule{
		config: runner.Config{
			Tool: terraformtest.ToolWithProvider(t), Vault: terraformtest.Vault(t, v, login.Auth.ClientToken),
			Module: terraformtest.Module(t, terraform.Tenant), Dir: filepath.Join(t.TempDir(), "shop"),
		},
		withProvisioner: func(_ context.Context, do func(*api.Client) error) error { return do(v.Client(login.Auth.ClientToken)) },
		waitHealthy:     func(context.Context) {},
		wrote:           s.usage.wrote,
	}
	return s
}

// startTest does in Vault what TenantWith does. A killed test does not call the cleanup.
func (s *shopVault) startTest() (state *tenantState, cleanup func() error, err error) {
	state, cleanup = &tenantState{names: tenancy.NewTenant("shop")}, func() error { return nil }
	if err := s.module.removeLeftover(s.t.Context()); err != nil {
		return state, cleanup, err
	}
	err = s.module.apply(s.t.Context(), state, s.variables, func(do func(context.Context) error) {
		cleanup = func() error { return do(s.t.Context()) }
	})
	return state, cleanup, err
}

// killTest leaves a tenant as a killed test of a release does, with the changes that it makes outside Terraform.
func (s *shopVault) killTest(module fs.FS) {
	config := s.module.config
	config.Module, config.Variables = module, s.variables
	s.Expect(terraformtest.Open(s.t, config).Apply(s.t.Context())).To(Succeed())
	s.write(shopRole+roleCopySuffix, s.read(shopRole))
	s.write(shopRole, map[string]any{"token_ttl": "10s", "token_period": "10s"})
	s.write("tenant-database/shop/roles/tenant-shop-app", map[string]any{"default_ttl": "600s"})
	s.write(shopConfig, map[string]any{"password": "secret", "verify_connection": false})
}

// createRealTenant applies the module with an operator's state, and stores a secret.
func (s *shopVault) createRealTenant() {
	config := s.module.config
	config.Dir, config.Variables = "", s.variables
	s.Expect(terraformtest.Open(s.t, config).Apply(s.t.Context())).To(Succeed())
	s.write("tenant-shop-kv/data/payments", map[string]any{"data": map[string]any{"key": "precious"}})
}

// leaseAccount connects the tenant to a new PostgreSQL server, and leases an account. It returns a function that runs SQL.
func (s *shopVault) leaseAccount() (sql func(string) string) {
	psql, host := testprogram.StartPostgreSQL(s.t)
	sql = func(statement string) string {
		command := psql(s.t.Context())
		command.Stdin = strings.NewReader(statement)
		out, err := command.CombinedOutput()
		s.Expect(err).NotTo(HaveOccurred(), string(out))
		return strings.TrimSpace(string(out))
	}
	sql("CREATE ROLE app")
	s.write(shopConfig, map[string]any{"connection_url": "user=postgres host=" + host})
	s.read("tenant-database/shop/creds/tenant-shop-app")
	s.Expect(sql(countAccounts)).To(Equal("1"))
	return sql
}

const countAccounts = "SELECT count(*) FROM pg_roles WHERE rolname LIKE 'v-%'"

func (s *shopVault) write(path string, data map[string]any) {
	_, err := s.root.Logical().Write(path, data)
	s.ExpectWithOffset(1, err).NotTo(HaveOccurred())
}

func (s *shopVault) read(path string) map[string]any {
	secret, err := s.root.Logical().Read(path)
	s.ExpectWithOffset(1, err).NotTo(HaveOccurred())
	if secret == nil {
		return nil
	}
	return secret.Data
}

// contents returns the mounts with their accessors, the policies' names, and the tenant's policy, role and leases.
func (s *shopVault) contents() map[string]any {
	all := map[string]any{}
	for _, path := range []string{"sys/mounts", "sys/auth", "sys/policy", shopPolicy, shopRole} {
		all[path] = s.read(path)
	}
	leases, err := listAll(s.t.Context(), s.root, leaseIndex, "tenant-database/")
	s.Expect(err).NotTo(HaveOccurred())
	all["leases"] = leases
	return all
}

func TestARealTenantKeepsItsDatabaseAccounts(t *testing.T) {
	t.Parallel()
	s := startShopVault(t)
	s.createRealTenant()
	sql := s.leaseAccount()
	before := s.contents()

	_, cleanup, err := s.startTest()
	s.Expect(err).To(MatchError(ContainSubstring("already in use")))
	s.Expect(cleanup()).To(Succeed())
	s.Expect(sql(countAccounts)).To(Equal("1"))
	s.Expect(s.contents()).To(Equal(before))
}

func TestAKilledTestsStateDoesNotAdoptARealTenant(t *testing.T) {
	t.Parallel()
	s := startShopVault(t)
	s.killTest(os.DirFS("../../deploy/terraform/runner/testdata/2a22b93b"))
	for _, path := range []string{
		"sys/auth/tenant-shop", "sys/mounts/tenant-shop-kv", "sys/mounts/tenant-shop-transit", "sys/mounts/tenant-database/shop",
		shopPolicy, policiesPath + "tenant-shop-database-owner",
	} {
		s.Expect(s.root.Logical().Delete(path)).To(BeNil())
	}
	s.createRealTenant()
	sql := s.leaseAccount()
	before := s.contents()

	_, cleanup, err := s.startTest()
	s.Expect(err).To(MatchError(owned.IsKept, "IsKept"))
	s.Expect(err).To(MatchError(ContainSubstring("choose another name")))
	s.Expect(cleanup()).To(Succeed())
	s.Expect(sql(countAccounts)).To(Equal("1"))
	s.Expect(s.read("tenant-shop-kv/data/payments")).To(HaveKeyWithValue("data", HaveKeyWithValue("key", "precious")))
	s.Expect(s.contents()).To(Equal(before))
}

func TestTheNextTestDeletesAKilledTestsTenant(t *testing.T) {
	for release, module := range map[string]fs.FS{
		"2a22b93b": os.DirFS("../../deploy/terraform/runner/testdata/2a22b93b"), "current": terraformtest.Module(t, terraform.Tenant),
	} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			s := startShopVault(t)
			empty := s.contents()
			s.killTest(module)
			// An account that cannot be dropped blocks the unmount, as a deleted database does.
			sql := s.leaseAccount()
			account := sql("SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'")
			sql(`CREATE TABLE orders (); ALTER TABLE orders OWNER TO "` + account + `"`)
			delete(s.variables, "database")

			_, cleanup, err := s.startTest()
			s.Expect(err).NotTo(HaveOccurred())
			s.Expect(cleanup()).To(Succeed())
			s.Expect(s.contents()).To(Equal(empty))
			s.Expect(s.module.config.Dir).NotTo(BeADirectory())
		})
	}
}

func TestAKilledTestsTenantIsKeptAfterAnOperatorsChange(t *testing.T) {
	t.Parallel()
	s := startShopVault(t)
	s.killTest(s.module.config.Module)
	// Changed mounts are reported first and alone.
	changes := []struct {
		path    string
		data    map[string]any
		command string
	}{
		{shopPolicy, map[string]any{"policy": `path "a" { capabilities = ["read"] }`}, "vault delete " + shopPolicy},
		{shopRole, map[string]any{"bound_service_account_namespaces": "production"}, "vault delete " + shopRole},
		{"auth/tenant-shop/role/billing", s.read(shopRole), "vault delete auth/tenant-shop/role/billing"},
		{"sys/mounts/tenant-shop-kv/tune", map[string]any{"description": "team shop"}, "vault secrets disable tenant-shop-kv"},
	}
	for _, change := range changes {
		s.write(change.path, change.data)
		before := s.contents()
		_, _, err := s.startTest()
		s.Expect(err).To(MatchError(ContainSubstring("To do it manually, run: " + change.command)))
		s.Expect(s.contents()).To(Equal(before))
	}
}

func TestTheCleanupDistinguishesTheTestsPolicyFromAnOperators(t *testing.T) {
	t.Parallel()
	s := startShopVault(t)
	empty := s.contents()
	state, cleanup, err := s.startTest()
	s.Expect(err).NotTo(HaveOccurred())
	login, err := state.mount("auth/tenant-shop")
	s.Expect(err).NotTo(HaveOccurred())
	s.write("identity/entity-alias", map[string]any{"name": "uid", "mount_accessor": login.Accessor})
	entities, err := s.root.Logical().List("identity/entity/id")
	s.Expect(err).NotTo(HaveOccurred())
	state.entity = slices.Collect(maps.Keys(entities.Data["key_info"].(map[string]any)))[0]
	s.write("auth/tenant-shop/role/second", s.read(shopRole))
	s.write(shopPolicy, map[string]any{"policy": `path "a" { capabilities = ["read"] }`})

	before := s.contents()
	s.Expect(cleanup()).To(MatchError(owned.IsKept, "IsKept"))
	s.Expect(s.contents()).To(Equal(before))

	s.usage.recordWrite(httptest.NewRequest(http.MethodPut, "/v1/"+shopPolicy, nil))
	s.Expect(cleanup()).To(Succeed())
	s.Expect(s.contents()).To(Equal(empty))
	s.Expect(s.root.Logical().List("identity/entity/id")).To(BeNil())
}
