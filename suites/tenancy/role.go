package tenancy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// boundRole holds the bindings of a Kubernetes auth role.
type boundRole struct {
	Accounts   []string `json:"bound_service_account_names"`
	Namespaces []string `json:"bound_service_account_namespaces"`
	Selector   string   `json:"bound_service_account_namespace_selector"`
	Audience   string   `json:"audience"`
}

// readMap reads a path with the provisioner token.
func readMap(ctx context.Context, r *conformance.Case, path string) (map[string]any, error) {
	var secret *api.Secret
	err := asProvisioner(ctx, r, func(c *api.Client) (err error) {
		secret, err = c.Logical().ReadWithContext(ctx, path)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading %s with the provisioner token: %w", path, err)
	}
	if secret == nil {
		return nil, fmt.Errorf("reading %s with the provisioner token: Vault has no data at this path", path)
	}
	return secret.Data, nil
}

// asProvisioner sends idempotent requests to the active pod, and retries them through an election.
func asProvisioner(ctx context.Context, r *conformance.Case, do func(*api.Client) error) error {
	return retry(ctx, func() error { return r.Target.WithProvisioner(ctx, do) })
}

func rolePath(tenant tenancy.Tenant, role string) string {
	return "auth/" + tenant.Mount + "/role/" + role
}

// roleIn decodes a role as Vault returns it.
func roleIn(data map[string]any) (boundRole, error) {
	var role boundRole
	text, err := json.Marshal(data)
	if err == nil {
		err = json.Unmarshal(text, &role)
	}
	return role, withPrefix("decoding the role", err)
}

// beBoundOnlyTo checks that a tenant's role is bound only to its service account, namespace and audience.
func beBoundOnlyTo(tenant tenancy.Tenant) OmegaMatcher {
	return conformance.Matcher(func(b boundRole) error {
		path := rolePath(tenant, tenant.Role)
		for what, is := range map[string]struct {
			have []string
			want string
		}{
			"bound_service_account_names":      {b.Accounts, tenant.ServiceAccount},
			"bound_service_account_namespaces": {b.Namespaces, tenant.Namespace},
		} {
			if !slices.Equal(is.have, []string{is.want}) {
				return fmt.Errorf("%s has %s %v, want only %s", path, what, is.have, is.want)
			}
		}
		if b.Selector != "" {
			return fmt.Errorf("%s accepts every namespace with the labels %q, want only %s", path, b.Selector, tenant.Namespace)
		}
		if b.Audience != tenant.Audience {
			return fmt.Errorf("%s has audience %q, want %q: otherwise a token issued for another service is accepted (Vault 1.21 and later warn about a role without an audience, and this is planned to become an error)", path, b.Audience, tenant.Audience)
		}
		return nil
	})
}

// roleBoundTo creates a copy of the tenant's role that is bound to the given service accounts of a namespace. The role
// is deleted when the check ends.
func (e *Env) roleBoundTo(ctx context.Context, r *conformance.Case, tenant tenancy.Tenant, namespace string, accounts ...string) (string, error) {
	return roleLike(ctx, r, tenant, map[string]any{"bound_service_account_names": accounts, "bound_service_account_namespaces": []string{namespace}})
}

// batchTokens changes a role so that Vault stores nothing for a login. Service tokens of hundreds of logins would
// expire together during a later check, and revoking them takes minutes on two cores.
var batchTokens = map[string]any{"token_type": "batch"}

// roleLike creates a modified copy of the tenant's role on the same mount. It is deleted when the check ends.
func roleLike(ctx context.Context, r *conformance.Case, tenant tenancy.Tenant, changes map[string]any) (string, error) {
	data, err := readMap(ctx, r, rolePath(tenant, tenant.Role))
	if err != nil {
		return "", err
	}
	data = maps.Clone(data)
	maps.Copy(data, changes)
	name := "vaultproof-" + strings.ToLower(r.Check.ID)
	role := vaultclient.Entry{Path: rolePath(tenant, name), Values: data}
	r.DeferCleanup(func(ctx context.Context) error {
		return asProvisioner(ctx, r, func(c *api.Client) error { return owned.Warn(role.Delete(ctx, c)) })
	})
	return name, asProvisioner(ctx, r, func(c *api.Client) error { return role.Create(ctx, c) })
}

// write writes a path with the provisioner token.
func write(ctx context.Context, r *conformance.Case, path string, data map[string]any) error {
	return asProvisioner(ctx, r, func(c *api.Client) error {
		_, err := c.Logical().WriteWithContext(ctx, path, data)
		return withPrefix("writing "+path+" with the provisioner token", err)
	})
}
