package tenancy

import (
	"context"
	"errors"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// openDatabase finds the tenants' PostgreSQL server. Its error is the check's result.
func (e *Env) openDatabase(ctx context.Context, r *conformance.Case) (*workload.Database, error) {
	database, err := workload.OpenDatabase(ctx, e.Cluster)
	if errors.Is(err, workload.ErrNoDatabase) {
		return nil, r.Skip("%v: `vaultproof certify --profile tenancy` installs it in the tenant cluster on kind", err)
	} else if err != nil {
		return nil, r.ObservationError(err)
	}
	// Cleanup needs the root token to revoke leases, so verify that before creating any.
	err = r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
		for _, t := range e.both() {
			if err := workload.MayEndLeases(ctx, root, t); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, target.ErrNoPrivilege) {
		return nil, r.Skip("cannot revoke the leases of the tenants' database accounts: %v", err)
	}
	return database, r.ObservationError(err)
}

// place creates a tenant's database and Vault's account in it. Both are removed when the check ends.
func (e *Env) place(ctx context.Context, r *conformance.Case, database *workload.Database, t tenancy.Tenant) error {
	r.DeferCleanup(func(ctx context.Context) error { return database.Leave(ctx, t) })
	r.DeferCleanup(func(ctx context.Context) error {
		return r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error { return e.revokeLeases(ctx, root, t) })
	})
	if err := e.testObjects(r).account(ctx, t.Namespace, workload.PlaceOf(t).Owner); err != nil {
		return err
	}
	// Leftovers of an interrupted run would look like accounts that Vault orphaned.
	if err := database.Leave(ctx, t); err != nil {
		return err
	}
	return database.Connect(ctx, e.Door, t)
}

// recordDatabases records the accessors of the database engines that Terraform has just created.
func (e *Env) recordDatabases(ctx context.Context, c *api.Client) error {
	e.databases = map[string]vaultclient.Mount{}
	for _, t := range e.both() {
		mount, err := vaultclient.ReadMount(ctx, c, t.Database)
		if err != nil {
			return err
		}
		e.databases[t.Database] = mount
	}
	return nil
}

// revokeLeases revokes the leases of a tenant's accounts, and waits until the accounts are dropped.
func (e *Env) revokeLeases(ctx context.Context, root *api.Client, t tenancy.Tenant) error {
	return e.databases[t.Database].RevokeLeases(ctx, root, "creds")
}
