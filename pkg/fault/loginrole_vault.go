package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

func rolePath(mount, role string) string { return "auth/" + mount + "role/" + role }

// loginRole returns the role as every release has written it.
func loginRole(mount, role, namespace string, unique bool) vaultclient.Entry {
	return vaultclient.Entry{
		Path: rolePath(mount, role), Unique: unique,
		Values: map[string]any{
			"bound_service_account_names": []string{LoginAccount}, "bound_service_account_namespaces": []string{namespace},
			"audience": LoginAccount, "token_policies": []string{}, "token_no_default_policy": true,
			// A batch token needs no storage and no lease. An alias by name can be found after the ServiceAccount is gone.
			"token_type": "batch", "token_ttl": 10, "token_max_ttl": 10, "alias_name_source": "serviceaccount_name",
		},
		Unset: []string{"bound_service_account_namespace_selector", "token_bound_cidrs", "token_explicit_max_ttl"},
	}
}

// loginRoleMounts returns the mounts at which a killed run left the role. It returns an error if the role is foreign.
func loginRoleMounts(ctx context.Context, admin *api.Client, role, namespace string, mounts []string) (left []string, err error) {
	for _, mount := range mounts {
		exists, err := loginRole(mount, role, namespace, false).Verify(ctx, admin)
		if err != nil {
			return nil, err
		}
		if exists {
			left = append(left, mount)
		}
	}
	return left, nil
}

// loginEntityIDs returns the entities of the ServiceAccount at the mounts, other than the excepted ones.
func loginEntityIDs(ctx context.Context, admin *api.Client, namespace string, mounts, except []string) (ids []string, err error) {
	for _, mount := range mounts {
		entity, _, err := loginEntity(ctx, admin, mount, namespace)
		if err != nil {
			return nil, err
		}
		if entity.ID != "" && !slices.Contains(except, mount) {
			ids = append(ids, entity.ID)
		}
	}
	return ids, nil
}

// deleteLoginRole deletes the role and the identity of its ServiceAccount at each mount that still exists.
func deleteLoginRole(ctx context.Context, admin *api.Client, role, namespace string, detail loginRoleDetail) error {
	var errs []error
	for _, mount := range detail.Mounts {
		errs = append(errs, deleteLoginRoleAt(ctx, admin, mount, role, namespace, detail.ForeignEntities))
	}
	return errors.Join(errs...)
}

// deleteLoginRoleAt deletes the role last, because it is the proof that vaultproof's logins created the entity.
func deleteLoginRoleAt(ctx context.Context, admin *api.Client, mount, role, namespace string, foreign []string) error {
	entity, stored, err := loginEntity(ctx, admin, mount, namespace)
	if err != nil || entity.MountAccessor == "" {
		return err
	}
	entry := loginRole(mount, role, namespace, true) // the journal records its creation
	exists, err := entry.Verify(ctx, admin)
	switch {
	case err != nil:
		return err
	case entity.ID == "" || slices.Contains(foreign, entity.ID):
	case !exists:
		return entity.Kept("vaultproof's role at auth/" + mount + " does not exist")
	default:
		err = entity.DeleteAsRead(ctx, admin, stored)
	}
	if err != nil && !owned.IsKept(err) {
		return err
	}
	return errors.Join(err, entry.Delete(ctx, admin))
}

// loginEntity looks up the entity of the ServiceAccount. Its ID is empty if no login has succeeded, and its
// MountAccessor if the mount does not exist.
func loginEntity(ctx context.Context, admin *api.Client, mount, namespace string) (vaultclient.Entity, map[string]any, error) {
	auth, err := vaultclient.ReadMount(ctx, admin, "auth/"+mount)
	entity := vaultclient.Entity{MountAccessor: auth.Accessor, Alias: namespace + "/" + LoginAccount}
	if err != nil || auth.Accessor == "" {
		return entity, nil, err
	}
	found, err := admin.Logical().WriteWithContext(ctx, "identity/lookup/entity", map[string]any{
		"alias_name": entity.Alias, "alias_mount_accessor": entity.MountAccessor,
	})
	if err != nil {
		return entity, nil, fmt.Errorf("looking up the entity of alias %s: %w", entity.Alias, err)
	}
	if found == nil {
		return entity, nil, nil
	}
	entity.ID, _ = found.Data["id"].(string)
	return entity, found.Data, nil
}
