//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
)

func TestShippedPermissions(t *testing.T) {
	n := kindNodes(t)
	deployed, admin := n.deploy(t, shape.Shape{Name: "rehearse-access", Replicas: 1, Unsealer: shape.Transit})
	harness.Must(t, admin.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		return root.Sys().PutPolicyWithContext(ctx, "app", `path "none" { capabilities = ["read"] }`)
	}))
	vault := granted.For(t, admin, access.UpgradeRehearse).Find(t, target.Options{Namespace: admin.Namespace})

	opts := rehearse.Options{To: n.vaultImage(t, newVersion), AllowSealAccess: true}
	for _, unread := range requireGo(t, vault, opts).Unread {
		if strings.Contains(unread.Why, "permission") || strings.Contains(unread.Why, "forbidden") {
			t.Errorf("%s was not checked: %s", unread.Part, unread.Why)
		}
	}

	// Only the new version loses the policy, because a failure of both would be inconclusive.
	damaged := false
	opts.Timeout, opts.Meddle = 10*time.Minute, func(ctx context.Context, copied *api.Client) error {
		if damaged {
			return nil
		}
		damaged = true
		copied.SetToken(deployed.Token)
		return copied.Sys().DeletePolicyWithContext(ctx, "app")
	}
	result, err := rehearse.Rehearse(t.Context(), vault, opts)
	harness.Must(t, err)
	if result.Answer != upgrade.No || !strings.Contains(fmt.Sprint(result.New.Refused), `"app"`) {
		t.Errorf("with a lost policy, the answer is %s: %v", result.Answer, result.New.Refused)
	}

	// The admission policy confines the user to the namespaces of rehearsals.
	dry, core := []string{metav1.DryRunAll}, vault.Client.CoreV1()
	_, created := core.Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "other"}}, metav1.CreateOptions{DryRun: dry})
	_, bound := vault.Client.RbacV1().RoleBindings(vault.Namespace).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "other"},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: access.RehearsalRole},
	}, metav1.CreateOptions{DryRun: dry})
	deleted := core.Namespaces().Delete(t.Context(), vault.Namespace, metav1.DeleteOptions{DryRun: dry})
	for what, err := range map[string]error{"creating another namespace": created, "binding the role in Vault's namespace": bound, "deleting Vault's namespace": deleted} {
		if err == nil || !strings.Contains(err.Error(), "only the namespaces of upgrade rehearsals") {
			t.Errorf("%s: got %v, want a denial by the admission policy", what, err)
		}
	}
}
