package vaultclient

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

// Entity is an identity entity that Vault created for a login of vaultproof. It outlives the role and the auth method.
type Entity struct {
	ID string
	// MountAccessor identifies the auth method of the login.
	MountAccessor string
	// Alias is the name of the login's alias. It may be empty if vaultproof created the auth method.
	Alias string
}

// Delete deletes the entity if it is still as Vault created it. If an operator has merged the login's alias into another
// entity, it deletes only the alias. It requires read and delete on identity/entity/id/ID.
func (e Entity) Delete(ctx context.Context, c *api.Client) error {
	if e.ID == "" {
		return nil
	}
	path := "identity/entity/id/" + e.ID
	stored, err := c.Logical().ReadWithContext(ctx, path)
	if err != nil {
		return fmt.Errorf("reading %s to verify that vaultproof's login created it: %w", path, err)
	}
	if stored == nil {
		return nil
	}
	return e.DeleteAsRead(ctx, c, stored.Data)
}

// DeleteAsRead is like [Entity.Delete] for a caller that has just received the entity from identity/lookup/entity.
func (e Entity) DeleteAsRead(ctx context.Context, c *api.Client, stored map[string]any) error {
	path := "identity/entity/id/" + e.ID
	aliases, _ := stored["aliases"].([]any)
	var own map[string]any
	for _, one := range aliases {
		alias, _ := one.(map[string]any)
		if alias["mount_accessor"] == e.MountAccessor && (e.Alias == "" || alias["name"] == e.Alias) {
			own = alias
		}
	}
	name, _ := stored["name"].(string)
	unchanged := strings.HasPrefix(name, "entity_") && isUnset(own, "custom_metadata") &&
		isUnset(stored, "policies", "metadata", "direct_group_ids", "disabled")
	switch {
	case own == nil && len(aliases) > 0:
		return e.Kept("its aliases are not from vaultproof's login")
	case len(aliases) > 1:
		return deletePath(ctx, c, fmt.Sprint("identity/entity-alias/id/", own["id"]))
	case !unchanged:
		return e.Kept("its name, policies, metadata, groups or status were set by another client")
	}
	return deletePath(ctx, c, path)
}

// Kept returns the error for an entity that is not deleted, with the command that deletes it.
func (e Entity) Kept(reason string) *owned.Kept { return keptPath("identity/entity/id/"+e.ID, reason) }
