package tenancy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

// sweepTimeout bounds the removal of one mount, for which Vault revokes all of its tokens and leases.
const sweepTimeout = 90 * time.Second

// sweepVault removes the tenants' mounts that an interrupted run left in Vault, because they could not be created
// again. Policies are simply overwritten.
func sweepVault(ctx context.Context, t *target.Target, all []tenancy.Tenant) error {
	var stuck []string
	err := t.WithProvisioner(ctx, func(c *api.Client) error {
		c.SetClientTimeout(sweepTimeout)
		auths, err := c.Sys().ListAuthWithContext(ctx)
		if err != nil {
			return fmt.Errorf("listing the auth methods of Vault: %w", err)
		}
		mounts, err := c.Sys().ListMountsWithContext(ctx)
		if err != nil {
			return fmt.Errorf("listing the secrets engines of Vault: %w", err)
		}
		left, engines := tenantMounts(all, keys(auths), keys(mounts))
		for _, path := range engines {
			if c.Sys().UnmountWithContext(ctx, path) != nil {
				stuck = append(stuck, path)
			}
		}
		for _, path := range left {
			if err := c.Sys().DisableAuthWithContext(ctx, path); err != nil {
				return fmt.Errorf("removing auth/%s, left by an earlier run: %w", path, err)
			}
		}
		return nil
	})
	if err != nil || len(stuck) == 0 {
		return err
	}
	return t.WithRoot(ctx, func(ctx context.Context, root *api.Client) error { return forceUnmount(ctx, root, stuck) })
}

// forceUnmount unmounts engines whose leases Vault cannot revoke because the database is gone.
func forceUnmount(ctx context.Context, root *api.Client, paths []string) error {
	root.SetClientTimeout(sweepTimeout)
	var errs []error
	for _, path := range paths {
		err := root.Sys().RevokeForceWithContext(ctx, path)
		if err == nil {
			err = root.Sys().UnmountWithContext(ctx, path)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("removing %s, left by an earlier run: %w", path, err))
		}
	}
	return errors.Join(errs...)
}

// tenantMounts returns the auth methods and secrets engines that belong to the given tenants.
func tenantMounts(all []tenancy.Tenant, auths, mounts []string) (left, engines []string) {
	for _, t := range all {
		if slices.Contains(auths, t.Mount) {
			left = append(left, t.Mount)
		}
		for _, path := range []string{t.KV, t.Transit, t.Database} {
			if slices.Contains(mounts, path) {
				engines = append(engines, path)
			}
		}
	}
	return left, engines
}

// keys returns the mount paths without their trailing slash.
func keys[V any](mounts map[string]V) []string {
	var paths []string
	for path := range mounts {
		paths = append(paths, strings.TrimSuffix(path, "/"))
	}
	return paths
}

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
	left := metav1.ListOptions{LabelSelector: target.ManagedBy + "=" + target.ManagedByValue + "," + target.RunLabel}
	bindings, err := client.RbacV1().ClusterRoleBindings().List(ctx, left)
	if err != nil {
		return fmt.Errorf("listing the bindings of earlier runs in the tenant cluster: %w", err)
	}
	for _, b := range bindings.Items {
		if err := client.RbacV1().ClusterRoleBindings().Delete(ctx, b.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting ClusterRoleBinding %s of an earlier run: %w", b.Name, err)
		}
	}
	accounts, err := client.CoreV1().ServiceAccounts("").List(ctx, left)
	if err != nil {
		return fmt.Errorf("listing the service accounts of earlier runs in the tenant cluster: %w", err)
	}
	for _, a := range accounts.Items {
		if err := client.CoreV1().ServiceAccounts(a.Namespace).Delete(ctx, a.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("deleting service account %s/%s of an earlier run: %w", a.Namespace, a.Name, err)
		}
	}
	return nil
}
