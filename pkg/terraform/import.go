package terraform

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// prefixes maps each resource type that Vault refuses to create twice to its path prefix. If Vault creates such a
// resource and fails before responding, the state lacks it and every later apply fails with "path is already in
// use". All other writes are idempotent.
var prefixes = map[string]string{"vault_mount": "", "vault_auth_backend": loginPrefix}

// importInterrupted imports the mounts that an interrupted apply created: those that the plan would create, that did
// not exist before that apply, and that match the module. Any other mount at a planned path makes the apply fail.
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
	changes, err := c.plan(ctx)
	if err != nil {
		return fmt.Errorf("finding the resources of an interrupted apply: %w", err)
	}
	now, err := c.mounts(ctx)
	if err != nil {
		return err
	}
	for _, change := range changes {
		prefix, exclusive := prefixes[change.kind]
		path := prefix + strings.Trim(change.path, "/") + "/"
		there, is := now[path]
		if !exclusive || !is || there != change.mount || slices.Contains(before, path) || !slices.Equal(change.Actions, []string{"create"}) {
			continue
		}
		if err := c.Import(ctx, change.Address, change.path); err != nil {
			return fmt.Errorf("importing %s, which an earlier apply created at %s: %w", change.Address, change.path, err)
		}
	}
	return nil
}
