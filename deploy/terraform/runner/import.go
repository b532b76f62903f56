package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// prefixes maps each resource type that Vault refuses to create twice to its path prefix. If Vault creates such a
// resource and fails before responding, the state lacks it and every later apply fails with "path is already in
// use". All other writes are idempotent.
var prefixes = map[string]string{"vault_mount": "", "vault_auth_backend": loginPrefix}

const policyResource = "vault_policy"

// importInterrupted imports the mounts that an interrupted apply created: those that the plan would create, that did
// not exist before that apply, and that match the module. Any other mount at a planned path makes the apply fail.
// It also imports the policies of that apply, which a destroy would otherwise leave.
func (w *Workspace) importInterrupted(ctx context.Context, c command) error {
	text, err := os.ReadFile(w.path(pendingFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var before []string
	if err == nil && len(text) > 0 { // earlier releases wrote an empty file
		err = json.Unmarshal(text, &before)
	}
	if err != nil {
		return fmt.Errorf("checking whether an earlier apply was interrupted: %w", err)
	}
	now, err := c.mounts(ctx)
	if err != nil {
		return err
	}
	r, err := w.readRecord()
	if err != nil {
		return err
	}
	if len(r.mounts) == 0 && slices.Equal(before, slices.Sorted(maps.Keys(now))) { // as after a rejected plan
		return nil
	}
	changes, err := c.plan(ctx)
	if err != nil {
		return fmt.Errorf("finding the resources of an interrupted apply: %w", err)
	}
	changes = slices.DeleteFunc(changes, func(change Change) bool { return !slices.Equal(change.Actions, []string{"create"}) })
	// The module writes its policies after its mounts, and another state of the same tenant writes the same text.
	wrotePolicies := len(r.mounts) > 0
	for _, change := range changes {
		prefix, exclusive := prefixes[change.kind]
		path := prefix + strings.Trim(change.path, "/") + "/"
		there, is := now[path]
		if !exclusive || !is {
			continue
		}
		if there != change.mount || slices.Contains(before, path) {
			wrotePolicies = false
			continue
		}
		if err := c.adopt(ctx, change); err != nil {
			return err
		}
	}
	for _, change := range changes {
		if !wrotePolicies || change.policy == "" {
			continue
		}
		exists, err := vaultclient.Policy(change.path, change.policy).Verify(ctx, c.vault)
		if exists && err == nil {
			err = c.adopt(ctx, change)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c command) adopt(ctx context.Context, change Change) error {
	if err := c.Import(ctx, change.Address, change.path); err != nil {
		return fmt.Errorf("importing %s, which an earlier apply created at %s: %w", change.Address, change.path, err)
	}
	return nil
}

// mount is a secrets engine or an auth method. Its fields distinguish a module's mount from another at the same path.
type mount struct{ kind, description string }

// loginPrefix distinguishes the paths of auth methods from those of secrets engines.
const loginPrefix = "auth/"

// mounts returns all of Vault's mounts, by path with a trailing slash.
func (c command) mounts(ctx context.Context) (map[string]mount, error) {
	engines, err := c.vault.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing Vault's secrets engines (the token needs read on sys/mounts): %w", err)
	}
	logins, err := c.vault.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing Vault's auth methods (the token needs read on sys/auth): %w", err)
	}
	all := map[string]mount{}
	for path, engine := range engines {
		all[path] = mount{engine.Type, engine.Description}
	}
	for path, login := range logins {
		all[loginPrefix+path] = mount{login.Type, login.Description}
	}
	return all, nil
}
