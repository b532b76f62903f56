package runner

// Terraform identifies a resource by its path, so it adopts whatever is at a path of its state. This file compares the
// state with Vault first, by the rule of package owned.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// record is what the state shows that Terraform wrote.
type record struct {
	mounts   []vaultclient.Mount
	policies []vaultclient.Entry
	// contents are the roles and configurations inside the mounts.
	contents []vaultclient.Entry
}

// readRecord reads the state file, because each Terraform command would replace its values with those in Vault.
func (w *Workspace) readRecord() (r record, err error) {
	text, err := os.ReadFile(w.path(StateFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !json.Valid(text) { // Terraform reports a corrupt state
		return r, nil
	}
	var state struct {
		Resources []struct {
			Mode, Type string
			Instances  []struct {
				Attributes struct {
					Path, Accessor, Type, Description, Name, Policy string
					Data                                            string `json:"data_json"`
				}
			}
		}
	}
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	for _, resource := range state.Resources {
		prefix, isMount := prefixes[resource.Type]
		for _, instance := range resource.Instances {
			switch a := instance.Attributes; {
			case resource.Mode != "managed":
			case isMount:
				r.mounts = append(r.mounts, vaultclient.Mount{
					Path: prefix + strings.Trim(a.Path, "/"), Accessor: a.Accessor, Type: a.Type, Description: a.Description,
				})
			case resource.Type == policyResource:
				r.policies = append(r.policies, vaultclient.Policy(a.Name, a.Policy))
			case resource.Type == "vault_generic_endpoint":
				values, _ := document(a.Data)
				r.contents = append(r.contents, vaultclient.Entry{Path: a.Path, Values: values})
			}
		}
	}
	if err != nil {
		return record{}, fmt.Errorf("reading %s: %w", w.path(StateFile), err)
	}
	return r, nil
}

// Mounts returns the mounts in the state. It does not contact Vault: their methods verify the ownership.
func (w *Workspace) Mounts() ([]vaultclient.Mount, error) {
	r, err := w.readRecord()
	return r.mounts, err
}

// Verify returns the error for which Destroy would keep the resources. It changes nothing.
func (w *Workspace) Verify(ctx context.Context) error {
	return w.run(ctx, "verifying the Terraform state", func(c command) error { return w.verifyDestroy(ctx, c.vault) })
}

// verifyApply refuses a mount that another client has recreated. Any other change is drift, which an apply reverts.
func (w *Workspace) verifyApply(ctx context.Context, c *api.Client) error {
	r, err := w.readRecord()
	for _, m := range r.mounts {
		if m.Accessor != "" {
			m.Description = ""
		}
		_, replaced := m.Verify(ctx, c)
		err = errors.Join(err, replaced)
	}
	return err
}

// verifyDestroy returns an [owned.Kept] for each object that another client has recreated or changed.
func (w *Workspace) verifyDestroy(ctx context.Context, c *api.Client) error {
	r, err := w.readRecord()
	for _, m := range r.mounts {
		_, changed := m.Verify(ctx, c)
		err = errors.Join(err, changed)
	}
	if err != nil {
		return err
	}
	if !w.config.Abandoned {
		r.contents = nil
	}
	for _, entry := range slices.Concat(r.policies, r.contents) {
		entry.Recognize = func(stored map[string]any) bool {
			values := maps.Clone(entry.Values)
			maps.DeleteFunc(values, func(field string, _ any) bool {
				_, returned := stored[field] // Vault omits some, such as a database's URL
				return !returned || w.mayDiffer(entry.Path, field)
			})
			return vaultclient.HasValues(stored, values)
		}
		_, changed := entry.Verify(ctx, c)
		err = errors.Join(err, changed)
	}
	return errors.Join(err, w.verifyNoOtherRoles(ctx, c, r.contents))
}

// verifyNoOtherRoles returns an [owned.Kept] for each role that another client has added to a mount.
func (w *Workspace) verifyNoOtherRoles(ctx context.Context, c *api.Client, contents []vaultclient.Entry) (kept error) {
	known, directories := map[string]bool{}, map[string]bool{}
	for _, entry := range contents {
		known[entry.Path] = true
		if dir := path.Dir(entry.Path); path.Base(dir) == "role" || path.Base(dir) == "roles" {
			directories[dir] = true
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(directories)) {
		names, err := vaultclient.List(ctx, c, dir)
		// The provisioner may not list the roles of a database.
		if vaultclient.Forbidden(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("listing %s: %w", dir, err)
		}
		for _, name := range names {
			if role := dir + "/" + name; !known[role] && !w.mayDiffer(role, "") {
				kept = errors.Join(kept, &owned.Kept{
					Object: role + " in Vault", Reason: "another client created it", Command: "vault delete " + shell.Quote(role),
				})
			}
		}
	}
	return kept
}

func (w *Workspace) mayDiffer(path, field string) bool {
	return w.config.CallerWrites != nil && w.config.CallerWrites(path, field)
}
