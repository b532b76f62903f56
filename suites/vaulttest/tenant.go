package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	modules "github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
	"github.com/vaultproof/vaultproof/pkg/terraform"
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
}

// tenantName is the rule of the Terraform module. The name is used in paths before Terraform validates it.
var tenantName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,28}[a-z0-9])?$`)

// Tenant applies the Terraform module deploy/terraform/tenant, and creates the tenant's namespace and service account.
// All of it is deleted when t ends, including your objects in that namespace.
func (v *Vault) Tenant(t T, name string) (created Tenant) {
	t.Helper()
	v.must(t, fmt.Sprintf("creating tenant %q", name), func(ctx context.Context) error {
		if !tenantName.MatchString(name) {
			return errors.New("use 1 to 30 lowercase letters, digits and dashes, with no dash at either end")
		}
		home, err := tenancy.Connect(ctx, v.Target.Config)
		if err != nil {
			return err
		}
		names := home.Tenant(name)
		if err := v.createAccount(ctx, t, names); err != nil {
			return err
		}
		if err := v.applyModule(ctx, t, home, names); err != nil {
			return err
		}
		created = Tenant{
			Namespace: names.Namespace, ServiceAccount: names.ServiceAccount, AuthMount: names.Mount, Role: names.Role,
			KV: names.KV, Transit: names.Transit,
		}
		created.Client, err = v.logIn(ctx, t, home, names)
		return err
	})
	return created
}

// createAccount creates a service account that may review its own token, as the module requires.
func (v *Vault) createAccount(ctx context.Context, t T, names tenancy.Tenant) error {
	client := v.Target.Client
	namespace, err := kube.ClaimNamespace(ctx, client, names.Namespace)
	if errors.Is(err, kube.ErrForeign) {
		return fmt.Errorf("namespace %s exists, and no test on this machine created it: choose another name", names.Namespace)
	} else if err != nil {
		return err
	}
	remove := func(ctx context.Context) error {
		return client.CoreV1().Namespaces().Delete(ctx, namespace.Name, *metav1.NewPreconditionDeleteOptions(string(namespace.UID)))
	}
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: names.ServiceAccount}}
	_, err = client.CoreV1().ServiceAccounts(namespace.Name).Create(ctx, account, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) { // a killed test left the namespace, perhaps with its application
		if err := remove(ctx); err != nil {
			return err
		}
		return v.createAccount(ctx, t, names)
	}
	if v.scope.atEndOf(t, remove); err != nil {
		return err
	}
	_, err = client.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName:    "vaultproof-" + namespace.Name + "-",
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: namespace.Name, UID: namespace.UID}},
		},
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "system:auth-delegator"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: namespace.Name, Name: account.Name}},
	}, metav1.CreateOptions{})
	return err
}

func (v *Vault) applyModule(ctx context.Context, t T, home *tenancy.Cluster, names tenancy.Tenant) error {
	engine, err := v.env.Terraform(ctx, images.HashiCorp)
	if err != nil {
		return err
	}
	files, err := modules.Module(modules.Tenant)
	if err != nil {
		return err
	}
	dir, err := v.stateDir(ctx, names.Name)
	if err != nil {
		return err
	}
	variables := home.Variables(names)
	variables["token_ttl"] = time.Hour.Seconds() // nothing renews the token of Tenant.Client
	workspace, err := terraform.Open(terraform.Config{
		Tool: terraform.Tool{Binary: engine.Path, Mirror: engine.Mirror},
		Vault: terraform.Vault{
			Address: v.Target.Address(), ServerName: v.ServerName, CA: v.CA, Dial: v.dial, Token: v.Target.ProvisionerToken,
		},
		Module: files, Variables: variables, Dir: dir,
	})
	if err != nil {
		return err
	}
	v.scope.atEndOf(t, func(ctx context.Context) error {
		// An interrupted fault may have left Vault without a leader. If it stays unhealthy, Destroy reports the error.
		recovery, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		_, _ = v.Target.WaitHealthy(recovery)
		if err := workspace.Destroy(ctx); err != nil {
			return fmt.Errorf("deleting tenant %s: %w", names.Name, err)
		}
		return os.RemoveAll(dir)
	})
	return workspace.Apply(ctx)
}

// stateDir is the same for each test of this Vault, so that the next one finds the state of a killed test.
func (v *Vault) stateDir(ctx context.Context, name string) (string, error) {
	namespace, err := v.Target.Client.CoreV1().Namespaces().Get(ctx, v.Target.Namespace, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	base, err := os.UserCacheDir()
	return filepath.Join(base, "vaultproof", "tenants", string(namespace.UID)+"-"+name), err
}

func (v *Vault) logIn(ctx context.Context, t T, home *tenancy.Cluster, names tenancy.Tenant) (*api.Client, error) {
	jwt, err := home.Token(ctx, names.Namespace, names.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return nil, err
	}
	client, err := v.newClient(t)
	if err != nil {
		return nil, err
	}
	auth, err := tenancy.LoginWith(ctx, client, names.Mount, names.Role, jwt)
	if err != nil {
		return nil, err
	}
	client.SetToken(auth.ClientToken)
	return client, nil
}
