package tenancy

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// claim locks the tenant cluster until the run ends, as the run does for Vault, and removes what interrupted runs left
// there. Concurrent runs would use the same tenant names.
func claim(ctx context.Context, r *conformance.Case, c *tenancy.Cluster) error {
	if _, err := fault.Recover(ctx, c.Config, r.Dir, fault.Means{}); err != nil {
		return fmt.Errorf("cleaning up after an earlier run in the tenant cluster: %w", err)
	}
	// Claim only once, even if the rest of the setup is retried.
	_, err := conformance.Share(ctx, r, "claim on the tenant cluster", func(ctx context.Context) (*fault.Claim, error) {
		claim, err := (&fault.Env{Client: c.Client, Namespace: metav1.NamespaceDefault, RunID: r.ID}).Claim(ctx)
		if err == nil {
			r.AtEnd(claim.Release)
		}
		return claim, err
	})
	if err != nil {
		return fmt.Errorf("claiming the tenant cluster: %w", err)
	}
	return sweepCluster(ctx, c.Client)
}

// sweepCluster removes from the tenant cluster the bindings and accounts that checks of an
// earlier run left.
func sweepCluster(ctx context.Context, client kubernetes.Interface) error {
	left := metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy + "," + target.RunLabel}
	bindings, err := client.RbacV1().ClusterRoleBindings().List(ctx, left)
	if err != nil {
		return fmt.Errorf("listing the bindings of earlier runs in the tenant cluster: %w", err)
	}
	for _, b := range bindings.Items {
		if err := deleteMarked(ctx, client.RbacV1().ClusterRoleBindings(), b.Name, runLabels("")); err != nil {
			return fmt.Errorf("deleting ClusterRoleBinding %s of an earlier run: %w", b.Name, err)
		}
	}
	accounts, err := client.CoreV1().ServiceAccounts("").List(ctx, left)
	if err != nil {
		return fmt.Errorf("listing the service accounts of earlier runs in the tenant cluster: %w", err)
	}
	for _, a := range accounts.Items {
		if err := deleteMarked(ctx, client.CoreV1().ServiceAccounts(a.Namespace), a.Name, runLabels("")); err != nil {
			return fmt.Errorf("deleting service account %s/%s of an earlier run: %w", a.Namespace, a.Name, err)
		}
	}
	return nil
}

// deleteMarked deletes an object that has the labels, of which an empty value matches any. It logs one that it keeps.
func deleteMarked[T kube.Object](ctx context.Context, resource kube.Resource[T], name string, labels map[string]string) error {
	_, err := kube.DeleteMarked(ctx, resource, name, kube.Marks{Labels: labels})
	return owned.Warn(err)
}
