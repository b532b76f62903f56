//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

var dataMiB = flag.Int("data-mib", 8, "size of the secrets in the Vault of TestTransitSeal")

func TestTransitSeal(t *testing.T) {
	version, image := newVersion(t)
	deployed, vault := deploy(t, shape.Shape{Name: "rehearse-kms", Replicas: 1, Unsealer: shape.Transit})
	opts := vaultcopy.Options{To: image, Timeout: 10 * time.Minute}
	_, err := vaultcopy.Run(t.Context(), vault, opts)
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("--allow-seal-access")), "the copies need consent")
	opts.AllowSealAccess = true

	t.Run("the shipped permissions find a lost policy", func(t *testing.T) {
		harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
			return root.Sys().PutPolicyWithContext(ctx, "app", anyPolicy)
		}))
		limited := granted.For(t, vault, access.UpgradeRehearse).Find(t, target.Options{Namespace: vault.Namespace})
		// Only the new version loses the policy, so that the rollback shows an intact copy.
		g, opts, copies := NewWithT(t), opts, 0
		opts.Tamper = func(ctx context.Context, copied *api.Client) error {
			copies++
			if copies == 1 { // on the current version
				return nil
			}
			copied.SetToken(deployed.Token)
			return copied.Sys().DeletePolicyWithContext(ctx, "app")
		}
		harness.Must(t, vaultcopy.VerifyPermissions(t.Context(), limited, opts))
		result, err := vaultcopy.Run(t.Context(), limited, opts)
		harness.Must(t, err)
		g.Expect(result.Report().Answer()).To(Equal(report.No))
		g.Expect(result.New.Refused).To(ConsistOf(HaveField("Where", ContainSubstring(`"app"`))))
		g.Expect(result.Back.Refused).To(BeEmpty())
		g.Expect(result.Back.Untried).To(BeEmpty())
		g.Expect(result.Unread).NotTo(ContainElement(HaveField("Why", MatchRegexp("(no|lacks) permission|forbidden"))))
		g.Expect(result.Unread).To(ContainElement(HaveField("Why", ContainSubstring("recovery keys"))))
		requireConfined(t, limited)
	})

	t.Run("the copies revoke nothing and evict nothing", func(t *testing.T) {
		g, opts := NewWithT(t), opts
		db := startDatabase(t, vault, deployed.HelperNamespace())
		before := podIdentities(t, vault)
		harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
			harness.Must(t, fill(ctx, root))
			lease := db.lease(t, root)
			stopRenewing := keepRenewing(t, root, lease.LeaseID)
			defer stopRenewing()
			opts.Tamper = func(ctx context.Context, copied *api.Client) error { return awaitExpiry(ctx, copied, lease.LeaseID) }
			result := requireGo(t, vault, opts)
			g.Expect(result.To).To(Equal(version))
			g.Expect(result.KeyService).NotTo(BeEmpty())
			g.Expect(db.hasUser(t, lease)).To(BeTrue(), "the lease expired in a copy, and its database user was dropped")
			// The control: a revocation that reaches the database drops the user.
			stopRenewing()
			harness.Must(t, root.Sys().RevokeWithOptionsWithContext(ctx, &api.RevokeOptions{LeaseID: lease.LeaseID, Sync: true}))
			g.Expect(db.hasUser(t, lease)).To(BeFalse(), "the original revoked the lease, but its database user still exists")
			return nil
		}))
		g.Expect(podIdentities(t, vault)).To(Equal(before), "the original restarted")
	})
}

// requireConfined requires that the admission policy confines the user to the namespaces of rehearsals.
func requireConfined(t *testing.T, limited *target.Target) {
	g, ctx, namespaces := NewWithT(t), t.Context(), limited.Client.CoreV1().Namespaces()
	other, dry := metav1.ObjectMeta{Name: "other"}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	denied := MatchError(ContainSubstring("ValidatingAdmissionPolicy"))
	_, err := namespaces.Create(ctx, &corev1.Namespace{ObjectMeta: other}, dry)
	g.Expect(err).To(denied)
	role := rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: access.RehearsalRole}
	_, err = limited.Client.RbacV1().RoleBindings(limited.Namespace).Create(ctx, &rbacv1.RoleBinding{ObjectMeta: other, RoleRef: role}, dry)
	g.Expect(err).To(denied)
	g.Expect(namespaces.Delete(ctx, limited.Namespace, metav1.DeleteOptions{DryRun: dry.DryRun})).To(denied)
}

// fill writes --data-mib of secrets. Raft limits an entry to 1 MiB, and Base64 makes each value 512 KiB.
func fill(ctx context.Context, root *api.Client) error {
	if err := root.Sys().MountWithContext(ctx, "large", &api.MountInput{Type: "kv"}); err != nil {
		return err
	}
	value := make([]byte, 384<<10)
	_, _ = rand.Read(value) // it never fails
	data := map[string]any{"value": base64.StdEncoding.EncodeToString(value)}
	writes, ctx := errgroup.WithContext(ctx)
	writes.SetLimit(4)
	for i := range 2 * *dataMiB {
		writes.Go(func() error {
			_, err := root.Logical().WriteWithContext(ctx, fmt.Sprint("large/", i), data)
			return err
		})
	}
	return writes.Wait()
}
