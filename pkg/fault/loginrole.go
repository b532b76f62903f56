package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// KindLoginRole is the journal kind of a role that [Env.CreateLoginRole] created.
	KindLoginRole = "LoginRole"
	// LoginAccount is the name of the ServiceAccount in Vault's namespace that may log in with that role, and
	// the audience that its tokens need. The API server accepts no token with that audience.
	LoginAccount = "vaultproof-login"

	// loginRoleTimeout allows for the election that follows the undoing of a fault.
	loginRoleTimeout = 45 * time.Second
)

var _ = registerUndo(KindLoginRole, removeLoginRole)

// loginRoleDetail is the Ref.Detail of a login role: where it is, and how to find Vault and its token.
type loginRoleDetail struct {
	Mounts          []string    `json:"mounts"`
	Target          target.File `json:"target"`
	CustodyEndpoint string      `json:"custodyEndpoint,omitempty"`
	TokenFromEnv    bool        `json:"tokenFromEnv,omitempty"`
}

// CreateLoginRole creates the ServiceAccount [LoginAccount], and a role for it without any policy at each of the
// Kubernetes auth mounts, such as "kubernetes/". It returns the name of the role. [Env.RecoverOwn] and [Recover] remove
// the role, the ServiceAccount, and the entities and aliases that its logins created. Nothing is created unless admin
// may remove it again.
func (e *Env) CreateLoginRole(ctx context.Context, t *target.Target, admin *api.Client, mounts []string) (string, error) {
	role, err := target.OwnName(ctx, admin, LoginAccount)
	if err != nil {
		return "", err
	}
	if err := mayRemoveLoginRole(ctx, admin, role, mounts); err != nil {
		return "", err
	}
	again, err := t.FindOptions()
	if err != nil {
		return "", err
	}
	detail, err := json.Marshal(loginRoleDetail{
		Mounts: mounts, Target: again.Settings, CustodyEndpoint: again.CustodyEndpoint, TokenFromEnv: again.TokenFromEnv,
	})
	if err != nil {
		return "", fmt.Errorf("encoding the journal entry of role %s: %w", role, err)
	}
	if err := e.Journal.Begin(Ref{Kind: KindLoginRole, Namespace: e.Namespace, Name: role, Detail: string(detail)}); err != nil {
		return "", err
	}
	if err := e.createLoginAccount(ctx); err != nil {
		return "", err
	}
	for _, mount := range mounts {
		if _, err := admin.Logical().WriteWithContext(ctx, rolePath(mount, role), map[string]any{
			"bound_service_account_names": LoginAccount, "bound_service_account_namespaces": e.Namespace, "audience": LoginAccount,
			// A batch token needs no storage and no lease. An alias by name can be found after the ServiceAccount is gone.
			"token_type": "batch", "token_ttl": "10s", "token_max_ttl": "10s", "alias_name_source": "serviceaccount_name",
			"token_policies": []string{}, "token_no_default_policy": true,
		}); err != nil {
			return "", fmt.Errorf("writing %s: %w", rolePath(mount, role), err)
		}
	}
	return role, nil
}

func rolePath(mount, role string) string { return "auth/" + mount + "role/" + role }

func mayRemoveLoginRole(ctx context.Context, admin *api.Client, role string, mounts []string) error {
	if err := target.Grants(ctx, admin, "identity/lookup/entity", "update"); err != nil {
		return err
	}
	if err := target.Grants(ctx, admin, "identity/entity/id/"+role, "delete"); err != nil {
		return err
	}
	for _, mount := range mounts {
		if err := target.Grants(ctx, admin, rolePath(mount, role), "create", "delete"); err != nil {
			return err
		}
	}
	return nil
}

// createLoginAccount reuses the ServiceAccount of a killed run whose journal was lost.
func (e *Env) createLoginAccount(ctx context.Context) error {
	accounts := e.Client.CoreV1().ServiceAccounts(e.Namespace)
	account, err := accounts.Create(ctx, &corev1.ServiceAccount{
		ObjectMeta: metav1.ObjectMeta{Name: LoginAccount, Labels: e.labels()}, AutomountServiceAccountToken: new(false),
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		account, err = accounts.Get(ctx, LoginAccount, metav1.GetOptions{})
	}
	if err != nil {
		return fmt.Errorf("creating ServiceAccount %s/%s: %w", e.Namespace, LoginAccount, err)
	}
	if account.Labels[managedBy] != managedByValue {
		return fmt.Errorf("ServiceAccount %s/%s exists and does not have the label %s=%s: rename it",
			e.Namespace, LoginAccount, managedBy, managedByValue)
	}
	return nil
}

// removeLoginRole deletes the ServiceAccount first: that makes the role unusable even if Vault is unavailable.
func removeLoginRole(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	var detail loginRoleDetail
	if err := json.Unmarshal([]byte(ref.Detail), &detail); err != nil || !strings.HasPrefix(ref.Name, LoginAccount) {
		return false, fmt.Errorf("the journal entry does not describe a role named %s-*, so nothing was deleted", LoginAccount)
	}
	ctx, cancel := context.WithTimeout(ctx, loginRoleTimeout)
	defer cancel()
	err := r.deleteLoginAccount(ctx, ref.Namespace)
	if _, missing := r.client.CoreV1().Namespaces().Get(ctx, ref.Namespace, metav1.GetOptions{}); apierrors.IsNotFound(missing) {
		return false, nil // the Vault was removed
	}
	err = errors.Join(err, r.withAdmin(ctx, ref.Namespace, detail, func(ctx context.Context, admin *api.Client) error {
		return deleteLoginRole(ctx, admin, ref.Name, ref.Namespace+"/"+LoginAccount, detail.Mounts)
	}))
	if err != nil {
		return false, fmt.Errorf("%w: role %s, which grants nothing, may still exist at auth/%s: %w",
			errPostponed, ref.Name, strings.Join(detail.Mounts, ", auth/"), err)
	}
	return true, nil
}

func (r *recovery) deleteLoginAccount(ctx context.Context, namespace string) error {
	accounts := r.client.CoreV1().ServiceAccounts(namespace)
	account, err := accounts.Get(ctx, LoginAccount, metav1.GetOptions{})
	if err == nil && account.Labels[managedBy] == managedByValue {
		err = accounts.Delete(ctx, LoginAccount, metav1.DeleteOptions{})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("deleting ServiceAccount %s/%s: %w", namespace, LoginAccount, err)
	}
	return nil
}

// withAdmin uses the token of the current run if that tests the same Vault, and otherwise the token source of the run
// that created the role.
func (r *recovery) withAdmin(
	ctx context.Context, namespace string, detail loginRoleDetail, do func(context.Context, *api.Client) error,
) error {
	if t := r.means.Vault; t != nil && t.Namespace == namespace &&
		t.StatefulSet == detail.Target.StatefulSet && t.Deployment == detail.Target.Deployment {
		if err := t.WithRoot(ctx, do); err == nil || r.own {
			return err
		}
	}
	t, err := target.Find(ctx, r.config, target.Options{
		Namespace: namespace, Settings: detail.Target, CustodyEndpoint: detail.CustodyEndpoint,
		TokenFromEnv: detail.TokenFromEnv, ReadOnly: true,
	})
	if err != nil {
		return err
	}
	return t.WithRoot(ctx, do)
}

// deleteLoginRole deletes the role and the identity of its ServiceAccount at each mount that still exists.
func deleteLoginRole(ctx context.Context, admin *api.Client, role, alias string, mounts []string) error {
	enabled, err := admin.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return fmt.Errorf("reading sys/auth: %w", err)
	}
	var errs []error
	for _, mount := range slices.DeleteFunc(slices.Clone(mounts), func(mount string) bool { return enabled[mount] == nil }) {
		if _, err := admin.Logical().DeleteWithContext(ctx, rolePath(mount, role)); err != nil {
			errs = append(errs, fmt.Errorf("deleting %s: %w", rolePath(mount, role), err))
		}
		errs = append(errs, deleteIdentity(ctx, admin, alias, enabled[mount].Accessor))
	}
	return errors.Join(errs...)
}

// deleteIdentity deletes the entity of an alias, or only the alias if an administrator has merged it into another entity.
func deleteIdentity(ctx context.Context, admin *api.Client, alias, accessor string) error {
	entity, err := admin.Logical().WriteWithContext(ctx, "identity/lookup/entity", map[string]any{
		"alias_name": alias, "alias_mount_accessor": accessor,
	})
	if err != nil {
		return fmt.Errorf("looking up the entity of alias %s: %w", alias, err)
	}
	if entity == nil {
		return nil // no login succeeded
	}
	path := fmt.Sprint("identity/entity/id/", entity.Data["id"])
	aliases, _ := entity.Data["aliases"].([]any)
	for _, one := range aliases {
		if fields, _ := one.(map[string]any); len(aliases) > 1 && fields["name"] == alias && fields["mount_accessor"] == accessor {
			path = fmt.Sprint("identity/entity-alias/id/", fields["id"])
		}
	}
	if _, err := admin.Logical().DeleteWithContext(ctx, path); err != nil {
		return fmt.Errorf("deleting %s: %w", path, err)
	}
	return nil
}
