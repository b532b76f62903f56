package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// kindLoginRole is the journal kind of a role that [Env.CreateLoginRole] created.
	kindLoginRole = "LoginRole"
	// LoginAccount is the name of the ServiceAccount in Vault's namespace that may log in with that role, and
	// the audience that its tokens need. The API server accepts no token with that audience.
	LoginAccount = "vaultproof-login"

	// loginRoleTimeout allows for the election that follows the undoing of a fault.
	loginRoleTimeout = 45 * time.Second
)

var _ = registerUndo(kindLoginRole, removeLoginRole)

// loginRoleDetail is the Ref.Detail of a login role: where it is, and how to find Vault and its token.
type loginRoleDetail struct {
	Mounts []string `json:"mounts"`
	vaultAccess
	// ForeignEntities are the IDs of entities that had the ServiceAccount's alias before the run.
	ForeignEntities []string `json:"foreignEntities,omitempty"`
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
	leftover, err := loginRoleMounts(ctx, admin, role, e.Namespace, mounts)
	unique := owned.IsKept(err) || vaultclient.Forbidden(err)
	if unique {
		role = vaultclient.UniqueName(role)
	} else if err != nil {
		return "", err
	}
	foreign, err := loginEntityIDs(ctx, admin, e.Namespace, mounts, leftover)
	if err != nil {
		return "", err
	}
	access, err := accessTo(t)
	if err != nil {
		return "", err
	}
	detail, err := json.Marshal(loginRoleDetail{Mounts: mounts, vaultAccess: access, ForeignEntities: foreign})
	if err != nil {
		return "", fmt.Errorf("encoding the journal entry of role %s: %w", role, err)
	}
	if err := e.Journal.Begin(Ref{Kind: kindLoginRole, Namespace: e.Namespace, Name: role, Detail: string(detail)}); err != nil {
		return "", err
	}
	if err := e.createLoginAccount(ctx); err != nil {
		return "", err
	}
	for _, mount := range mounts {
		if err := loginRole(mount, role, e.Namespace, unique).Create(ctx, admin); err != nil {
			return "", err
		}
	}
	return role, nil
}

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

// loginAccountMarks accepts the ID of any run, because runs reuse the ServiceAccount.
var loginAccountMarks = runMarks("")

// createLoginAccount reuses the ServiceAccount of a killed run whose journal was lost.
func (e *Env) createLoginAccount(ctx context.Context) error {
	accounts := e.Client.CoreV1().ServiceAccounts(e.Namespace)
	account, err := accounts.Create(ctx, &corev1.ServiceAccount{
		Name: LoginAccount, Labels: e.labels(), AutomountServiceAccountToken: new(false),
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		account, err = accounts.Get(ctx, LoginAccount, metav1.GetOptions{})
	}
	if err != nil {
		return fmt.Errorf("creating ServiceAccount %s/%s: %w", e.Namespace, LoginAccount, err)
	}
	if err := loginAccountMarks.Prove(account); err != nil {
		return fmt.Errorf("test logins need the ServiceAccount name %s: %w", LoginAccount, err)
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
	var commands []string
	for _, mount := range detail.Mounts {
		commands = append(commands, manualCommand("vault", "delete", rolePath(mount, ref.Name)))
	}
	vaultErr := r.proveVault(ctx, "role "+ref.Name, strings.Join(commands, " && "))
	if vaultErr == nil {
		vaultErr = r.withAdmin(ctx, ref.Namespace, detail.vaultAccess, func(ctx context.Context, admin *api.Client) error {
			return deleteLoginRole(ctx, admin, ref.Name, ref.Namespace, detail)
		})
	}
	err = errors.Join(err, vaultErr)
	if _, failed := owned.Split(err); failed != nil {
		return false, fmt.Errorf("%w: role %s, which grants nothing, may still exist at auth/%s: %w",
			errPostponed, ref.Name, strings.Join(detail.Mounts, ", auth/"), failed)
	}
	return err == nil, err
}

func (r *recovery) deleteLoginAccount(ctx context.Context, namespace string) error {
	_, err := kube.DeleteMarked(ctx, r.client.CoreV1().ServiceAccounts(namespace), LoginAccount, loginAccountMarks)
	if err != nil {
		return fmt.Errorf("deleting ServiceAccount %s/%s: %w", namespace, LoginAccount, err)
	}
	return nil
}
