//go:build e2e

package bystander

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// The tenant shop has the names that the tenant module would give it.
const (
	shopAuth     = "tenant-shop"
	shopRole     = "tenant-shop-app"
	shopDatabase = "tenant-database/shop"
	// shopLeases is the number of its database accounts.
	shopLeases = 2
)

type fields = map[string]any

// write is one request that configures Vault.
type write struct {
	path string
	data fields
}

func policy(name, path string) write {
	return write{"sys/policies/acl/" + name, fields{"policy": fmt.Sprintf(`path %q { capabilities = ["read"] }`, path)}}
}

func loginRole(name string) write {
	return write{"auth/" + shopAuth + "/role/" + name, fields{
		"bound_service_account_names": "app", "bound_service_account_namespaces": shopNamespace,
		"token_policies": shopRole, "token_ttl": "24h",
	}}
}

func shop(databasePassword string) []write {
	return []write{
		{"sys/auth/" + shopAuth, fields{"type": "kubernetes"}},
		{"auth/" + shopAuth + "/config", fields{"kubernetes_host": "https://kubernetes.default.svc"}},
		loginRole(shopRole),
		policy(shopRole, shopDatabase+"/creds/"+shopRole),
		{"sys/mounts/tenant-shop-kv", fields{"type": "kv"}},
		{"tenant-shop-kv/payments", fields{"provider": "example"}},
		{"sys/mounts/tenant-shop-transit", fields{"type": "transit"}},
		{"tenant-shop-transit/keys/app", nil},
		{"sys/mounts/" + shopDatabase, fields{"type": "database"}},
		{shopDatabase + "/config/postgres", fields{
			"plugin_name": "postgresql-database-plugin", "allowed_roles": shopRole,
			"connection_url": "postgresql://{{username}}:{{password}}@postgres." + shopNamespace + ".svc/vault?sslmode=disable",
			"username":       "vault", "password": databasePassword,
		}},
		{shopDatabase + "/roles/" + shopRole, fields{
			"db_name": "postgres", "default_ttl": "24h",
			"creation_statements": `CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}'`,
		}},
	}
}

var auditDevices = []write{
	{"sys/audit/file", fields{"type": "file", "options": fields{"file_path": "/home/vault/audit.log"}}},
	{"sys/audit/stdout", fields{"type": "file", "options": fields{"file_path": "stdout"}}},
}

// lookalikes have names that vaultproof uses or has used, or that start like them.
var lookalikes = []write{
	policy("tenant-billing-app", "billing/*"),
	policy("vaultproof-probe", "monitoring/*"),
	policy("vaultproof-probe-eu", "monitoring/eu/*"),
	policy("vaultproof-metrics", "sys/metrics"),
	policy("vaultproof-reader", "reports/*"),
	{"auth/token/roles/vaultproof-probe", fields{"allowed_policies": "vaultproof-probe"}},
	{"auth/token/roles/vaultproof-metrics", fields{"allowed_policies": "vaultproof-metrics"}},
	{"auth/token/create/vaultproof-probe", fields{"ttl": "24h"}},
	{"auth/token/create/vaultproof-metrics", fields{"ttl": "24h"}},
	{"sys/mounts/vaultproof-probe-eu", fields{"type": "kv"}},
	{"vaultproof-probe-eu/target", fields{"host": "shop.example"}},
	loginRole("vaultproof-login"),
	loginRole("vaultproof-login-x"),
	{"identity/entity/name/vaultproof-login-x", fields{"policies": "vaultproof-reader"}},
}

// fillVault configures Vault, and lets the tenant's application log in and read database credentials.
func (s *site) fillVault(t *testing.T, databasePassword string) {
	s.write(t, shop(databasePassword)...)
	s.write(t, lookalikes...)
	s.write(t, auditDevices...)
	jwt, err := s.shopToken(t.Context())
	harness.Must(t, err)
	harness.Must(t, s.asRoot(t.Context(), func(c *api.Client) error {
		login, err := c.Logical().Write("auth/"+shopAuth+"/login", fields{"role": shopRole, "jwt": jwt})
		if err != nil {
			return err
		}
		c.SetToken(login.Auth.ClientToken)
		for range shopLeases {
			if _, err := c.Logical().Read(shopDatabase + "/creds/" + shopRole); err != nil {
				return err
			}
		}
		return nil
	}))
	accounts, err := s.databaseAccounts(t.Context())
	harness.Must(t, err)
	if len(accounts) != shopLeases {
		t.Fatalf("Vault created the database accounts %q, want %d", accounts, shopLeases)
	}
}

// write repeats each request until it succeeds, because the database may still be starting.
func (s *site) write(t *testing.T, writes ...write) {
	t.Helper()
	await(t, "configuring Vault", func(ctx context.Context) error {
		return s.asRoot(ctx, func(c *api.Client) error {
			for ; len(writes) > 0; writes = writes[1:] {
				if _, err := c.Logical().WriteWithContext(ctx, writes[0].path, writes[0].data); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// shopToken returns a token of the application's service account. Without audiences, it is for the API server.
func (s *site) shopToken(ctx context.Context, audiences ...string) (string, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: audiences}}
	issued, err := s.client.CoreV1().ServiceAccounts(shopNamespace).CreateToken(ctx, "app", request, metav1.CreateOptions{})
	if err != nil {
		return "", err
	}
	return issued.Status.Token, nil
}

// databaseAccounts lists the accounts that Vault created in the tenant's PostgreSQL.
func (s *site) databaseAccounts(ctx context.Context) ([]string, error) {
	const query = "SELECT rolname FROM pg_roles WHERE rolcanlogin AND rolname <> 'vault'"
	output, err := kube.Command{
		Namespace: shopNamespace, Pod: "postgres", Container: "postgres",
		Args: []string{"psql", "--no-align", "--tuples-only", "--username=vault", "--command=" + query},
	}.Output(ctx, s.config, s.client)
	return strings.Fields(output), err
}
