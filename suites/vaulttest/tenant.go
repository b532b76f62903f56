package vaulttest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Tenant is a team's part of Vault. Its pods run in Vault's cluster.
type Tenant struct {
	// Pods in Namespace with ServiceAccount log in at auth/AuthMount with Role and their default token. The namespace
	// enforces the restricted Pod Security level.
	Namespace, ServiceAccount, AuthMount, Role string
	// KV and Transit are the mounts of its secrets engines. KV is version 2, and the transit key is named app.
	KV, Transit string
	// Client is logged in as that service account for an hour, and follows a failover like [Vault.Client].
	Client *api.Client
	// DatabaseCreds is the path from which it reads database credentials, if it has a database.
	DatabaseCreds string

	state *tenantState
}

type tenantState struct {
	test      string
	names     tenancy.Tenant
	cluster   *tenancy.Cluster
	mounts    []vaultclient.Mount // that the module created
	tokenTTL  time.Duration
	hasMaxTTL bool
	entity    string        // that Vault created for the service account
	since     time.Time     // on Vault's clock; later tokens and leases are the application's
	skew      time.Duration // of Vault's clock

	hasBoundCIDRs bool
	proxyCA       *issuer.CA // its key stays in this process
	proxies       sync.Map   // the *appProxy of each workload
}

// ownsNamespace reports whether the test created the namespace. The field Namespace is no proof, because a test can set it.
func (t Tenant) ownsNamespace() bool { return t.Namespace == t.state.names.Namespace }

func (t Tenant) rolePath() string { return "auth/" + t.AuthMount + "/role/" + t.Role }

func (s *tenantState) ignoreEarlierLeases() { s.since = time.Now().Add(s.skew) }

// tenantName is the rule of the Terraform module. The name is used in paths before Terraform validates it.
var tenantName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,28}[a-z0-9])?$`)

// TenantOptions changes a tenant. The zero value is the default.
type TenantOptions struct {
	// TokenTTL is the lifetime of the application's tokens, instead of an hour. Each fault of the test is then followed
	// by an observation of that length, which reveals a token that is no longer renewed.
	TokenTTL time.Duration
	// Policy is an additional ACL policy for the tenant's role.
	Policy string
	// Variables are other inputs of the Terraform module, such as token_max_ttl, service_account or database; see
	// deploy/terraform/tenant/variables.tf. Your own database needs TLS, DatabasePassword, and a NetworkPolicy for
	// Vault's egress. The cleanup force-revokes its leases.
	Variables map[string]any
	// PostgreSQL runs a database in the tenant's namespace, for which Vault issues credentials. The ConfigMap then also
	// has VAULT_DATABASE_CREDS, PGHOST and PGDATABASE, and the test reads credentials at Tenant.DatabaseCreds. Vault's
	// egress to the database is allowed. A private registry needs `vaultproof images push --kind`.
	PostgreSQL bool
	// DatabasePassword is the password of Vault's account in your own database, which Variables["database"] describes.
	DatabasePassword string
}

// Tenant applies the Terraform module deploy/terraform/tenant, and creates the tenant's namespace and service account.
// All of it is deleted when t ends, including your objects in that namespace. It refuses a name that is in use, and
// keeps a tenant whose mounts or policies another client has recreated or changed.
//
// The namespace has the ConfigMap vaulttest for envFrom, with VAULT_ADDR, VAULT_CACERT_BYTES, VAULT_TLS_SERVER_NAME,
// VAULT_AUTH_MOUNT, VAULT_ROLE and VAULT_KV. Its CA bundle includes that of the proxy of [Vault.Verify].
func (v *Vault) Tenant(t T, name string) Tenant {
	t.Helper()
	return v.TenantWith(t, name, TenantOptions{})
}

// TenantWith is [Vault.Tenant] with options.
func (v *Vault) TenantWith(t T, name string, opts TenantOptions) (created Tenant) {
	t.Helper()
	v.change(t, fmt.Sprintf("creating tenant %q", name), func(ctx context.Context) error {
		if !tenantName.MatchString(name) {
			return errors.New("use 1 to 30 lowercase letters, digits and dashes, with no dash at either end")
		}
		cluster, err := tenancy.Connect(ctx, v.Target.Config)
		if err != nil {
			return err
		}
		names := cluster.Tenant(name)
		variables, err := opts.apply(&names, cluster.Variables(names))
		if err != nil {
			return err
		}
		created = Tenant{
			Namespace: names.Namespace, ServiceAccount: names.ServiceAccount, AuthMount: names.Mount, Role: names.Role,
			KV: names.KV, Transit: names.Transit,
			state: &tenantState{test: nameOf(t), names: names, cluster: cluster, tokenTTL: opts.TokenTTL},
		}
		created.state.hasMaxTTL = variables["token_max_ttl"] != nil
		created.state.hasBoundCIDRs = opts.Variables["token_bound_cidrs"] != nil
		created.state.proxyCA, err = issuer.NewCA("vaulttest proxy of tenant "+name, proxyValidity)
		if err != nil {
			return err
		}
		if opts.PostgreSQL || variables["database"] != nil {
			created.DatabaseCreds = names.Database + "/creds/" + names.Role
		}
		if err := v.usage.addTenant(ctx, t, name, created); err != nil {
			return err
		}
		module, err := v.tenantModule(ctx, name)
		if err != nil {
			return err
		}
		if err := module.removeLeftover(ctx); err != nil { // first, so that a tenant that is kept also keeps its namespace
			return err
		}
		if err := v.createAccount(ctx, t, names, v.environment(created, opts)); err != nil {
			return err
		}
		if opts.PostgreSQL {
			opts.DatabasePassword = rand.Text()
			variables["database"], err = v.startPostgreSQL(ctx, t, names.Namespace, opts.DatabasePassword)
			if err != nil {
				return err
			}
		}
		atEnd := func(cleanup func(context.Context) error) { v.atEndOf(t, cleanup) }
		if err := module.apply(ctx, created.state, variables, atEnd); err != nil {
			return err
		}
		created.Client, err = v.newClient(t)
		if err != nil {
			return err
		}
		return v.configure(ctx, created, opts)
	})
	return created
}

// environment returns the data of the ConfigMap vaulttest.
func (v *Vault) environment(t Tenant, opts TenantOptions) map[string]string {
	data := map[string]string{
		api.EnvVaultAddress: v.ServiceAddress, api.EnvVaultCACertBytes: v.caBundle(t), api.EnvVaultTLSServerName: v.ServerName,
		"VAULT_AUTH_MOUNT": t.AuthMount, "VAULT_ROLE": t.Role, "VAULT_KV": t.KV, "VAULT_DATABASE_CREDS": t.DatabaseCreds,
	}
	if opts.PostgreSQL {
		data["PGHOST"], data["PGDATABASE"] = postgresService, "app"
	}
	return data
}

// caBundle returns Vault's CA and that of the tenant's proxies. It is empty if clients use the system's roots, which any
// bundle would replace.
func (v *Vault) caBundle(t Tenant) string {
	if len(v.CA) == 0 {
		return ""
	}
	return string(bytes.TrimSpace(v.CA)) + "\n" + string(t.state.proxyCA.PEM())
}

// apply validates the options, changes the names that they override, and returns the module's variables.
func (o TenantOptions) apply(names *tenancy.Tenant, variables map[string]any) (map[string]any, error) {
	if o.TokenTTL != 0 && o.TokenTTL < time.Second {
		return nil, fmt.Errorf("TokenTTL is %s: set at least 1s", o.TokenTTL)
	}
	if own := o.Variables["database"] != nil; own && o.PostgreSQL || !own && o.DatabasePassword != "" {
		return nil, errors.New(`set either PostgreSQL, or Variables["database"] and its DatabasePassword`)
	}
	files, err := terraform.Module(terraform.Tenant)
	if err != nil {
		return nil, err
	}
	declared, err := fs.ReadFile(files, "variables.tf")
	overrides := map[string]*string{
		"namespace": &names.Namespace, "service_account": &names.ServiceAccount, "role": &names.Role, "audience": &names.Audience,
	}
	// Nothing renews the token of Tenant.Client.
	variables["token_ttl"] = cmp.Or[any](o.Variables["token_max_ttl"], time.Hour.Seconds())
	variables["additional_policy"] = o.Policy
	for key, value := range o.Variables {
		// Terraform only warns about an unknown variable.
		if key == "name" || key == "token_ttl" || !bytes.Contains(declared, fmt.Appendf(nil, "variable %q", key)) {
			return nil, fmt.Errorf("cannot set variable %q: use one of the tenant module's, except name and token_ttl (see TokenTTL)", key)
		}
		if name := overrides[key]; name != nil {
			*name = fmt.Sprint(value)
		}
		variables[key] = value
	}
	return variables, err
}

// newNamespace creates a tenant's namespace. It replaces that of a killed test, unless another client has added to it.
func (v *Vault) newNamespace(ctx context.Context, name string) (*corev1.Namespace, error) {
	client := v.Target.Client
	before, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, err
	}
	existed := err == nil && before.DeletionTimestamp == nil
	namespace, err := kube.ClaimNamespace(ctx, client, name)
	if errors.Is(err, kube.ErrForeign) || name == v.Target.Namespace {
		return nil, fmt.Errorf("namespace %s exists, and no test on this machine created it for a tenant: choose another name", name)
	}
	if err != nil || !existed {
		return namespace, err
	}
	if err := kube.DeleteNamespace(ctx, client, namespace); err != nil {
		return nil, fmt.Errorf("cannot delete the namespace of an earlier test; if it is in use now, choose another name: %w", err)
	}
	return kube.ClaimNamespace(ctx, client, name)
}

// createAccount creates a service account that may review its own token, as the module requires.
func (v *Vault) createAccount(ctx context.Context, t T, names tenancy.Tenant, environment map[string]string) error {
	client := v.Target.Client
	namespace, err := v.newNamespace(ctx, names.Namespace)
	if err != nil {
		return err
	}
	v.atEndOf(t, func(ctx context.Context) error { // the test may have changed it with kubectl or Helm
		return kube.DeleteOwned(ctx, client.CoreV1().Namespaces(), namespace, kube.EvenIfChanged)
	})
	account := &corev1.ServiceAccount{Name: names.ServiceAccount}
	if _, err := client.CoreV1().ServiceAccounts(namespace.Name).Create(ctx, account, metav1.CreateOptions{}); err != nil {
		return err
	}
	settings := &corev1.ConfigMap{Name: "vaulttest", Data: environment}
	if _, err := client.CoreV1().ConfigMaps(namespace.Name).Create(ctx, settings, metav1.CreateOptions{}); err != nil {
		return err
	}
	_, err = client.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		GenerateName:    "vaultproof-" + namespace.Name + "-",
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: namespace.Name, UID: namespace.UID}},
		RoleRef:         rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "system:auth-delegator"},
		Subjects:        []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: namespace.Name, Name: account.Name}},
	}, metav1.CreateOptions{})
	return err
}

// configure sets what the module cannot, and logs Tenant.Client in.
func (v *Vault) configure(ctx context.Context, t Tenant, opts TenantOptions) error {
	// A renewal applies the role's current TTL, so that client needs a copy of the role.
	copied := t
	copied.Role += roleCopySuffix
	roles := "auth/" + t.AuthMount + "/role/"
	err := v.Target.WithProvisioner(ctx, func(c *api.Client) error {
		role, err := decode[map[string]any](c.Logical().ReadWithContext(ctx, roles+t.Role))
		if err == nil {
			_, err = c.Logical().WriteWithContext(ctx, roles+copied.Role, role)
		}
		if err == nil && opts.DatabasePassword != "" { // not verified, because the test may deploy the database later
			password := map[string]any{"password": opts.DatabasePassword, "verify_connection": false}
			_, err = c.Logical().WriteWithContext(ctx, t.state.names.Database+"/config/"+t.AuthMount, password)
		}
		return err
	})
	if err != nil {
		return err
	}
	login, err := t.Client.Auth().Login(ctx, copied)
	if err != nil {
		return err
	}
	t.state.entity = login.Auth.EntityID
	token, err := decode[leaseTimes](t.Client.Auth().Token().LookupSelfWithContext(ctx))
	t.state.since = token.Issued
	t.state.skew = time.Until(token.Issued)
	if err != nil || opts.TokenTTL == 0 {
		return err
	}
	return provisioner(v.Target.WithProvisioner).write(ctx, t, t.rolePath(), map[string]any{"token_ttl": opts.TokenTTL.String()})
}

// Login logs your own client in as the application. It implements api.AuthMethod: call client.Auth().Login(ctx, tenant).
func (t Tenant) Login(ctx context.Context, client *api.Client) (*api.Secret, error) {
	jwt, err := t.state.cluster.Token(ctx, t.Namespace, t.ServiceAccount, t.state.names.Audience, tenancy.ShortestToken)
	if err != nil {
		return nil, err
	}
	auth, err := tenancy.LoginWith(ctx, client, t.AuthMount, t.Role, jwt)
	return &api.Secret{Auth: auth}, err
}

// shortenTTLs prepares a tenant for Verify.
func (v *Vault) shortenTTLs(ctx context.Context, t Tenant) error {
	ttl, withProvisioner := t.state.ttl().String(), provisioner(v.Target.WithProvisioner)
	role := map[string]any{"token_ttl": ttl}
	if !t.state.hasMaxTTL { // a period overrides the increment that a client requests, but also the maximum TTL
		role["token_period"] = ttl
	}
	err := withProvisioner.write(ctx, t, t.rolePath(), role)
	if err != nil || t.DatabaseCreds == "" {
		return err
	}
	return withProvisioner.write(ctx, t, t.state.names.Database+"/roles/"+t.Role, map[string]any{"default_ttl": shortLeaseTTL.String()})
}

// write bypasses the module, which refuses a TTL of less than a minute.
func (withProvisioner provisioner) write(ctx context.Context, t Tenant, path string, data map[string]any) error {
	mount, err := t.state.mount(path)
	if err != nil {
		return err
	}
	return withProvisioner(ctx, func(c *api.Client) error {
		if _, err := mount.Verify(ctx, c); err != nil {
			return err
		}
		_, err := c.Logical().WriteWithContext(ctx, path, data)
		return err
	})
}
