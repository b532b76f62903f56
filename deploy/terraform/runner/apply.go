package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/atomicfile"
)

// pathInUse is Vault's error message for a path that already has a mount.
const pathInUse = "path is already in use"

// Apply applies the module to Vault. If an earlier Apply of this workspace was interrupted, it first imports the
// mounts that were created but not recorded in the state. A mount that existed before then, or whose type or
// description differs from the module's, is not imported and makes every Apply fail. So does a mount of the state
// that another client has recreated.
func (w *Workspace) Apply(ctx context.Context) error {
	return w.run(ctx, "terraform apply", func(c command) error {
		if err := w.verifyApply(ctx, c.vault); err != nil {
			return err
		}
		if err := w.importInterrupted(ctx, c); err != nil {
			return err
		}
		if err := w.recordMounts(ctx, c); err != nil {
			return err
		}
		if err := c.Apply(ctx); err != nil {
			if strings.Contains(err.Error(), pathInUse) {
				return fmt.Errorf("%w\nIf Vault failed over during the apply, apply again. Otherwise the mount was created outside this Terraform state and was not changed: delete it, or import it as described in deploy/terraform/README.md", err)
			}
			return err
		}
		return w.clearPending()
	})
}

// Destroy deletes the resources that the module created. If another client has recreated or changed a mount or a
// policy, it deletes nothing, and returns an [owned.Kept] for each.
func (w *Workspace) Destroy(ctx context.Context) error {
	return w.run(ctx, "terraform destroy", func(c command) error {
		if err := w.verifyDestroy(ctx, c.vault); err != nil {
			return err
		}
		if err := w.importInterrupted(ctx, c); err != nil {
			return err
		}
		//lint:ignore ownership verifyDestroy has compared the state with Vault
		if err := c.Destroy(ctx); err != nil {
			return err
		}
		return w.clearPending()
	})
}

// recordMounts records the mounts that exist before an apply, so that they are not imported if it is interrupted.
func (w *Workspace) recordMounts(ctx context.Context, c command) error {
	there, err := c.mounts(ctx)
	if err != nil {
		return err
	}
	err = atomicfile.Write(w.path(pendingFile), func(file io.Writer) error {
		return json.NewEncoder(file).Encode(slices.Sorted(maps.Keys(there)))
	})
	if err != nil {
		return fmt.Errorf("recording the start of the apply: %w", err)
	}
	return nil
}

// clearPending records that no apply is pending.
func (w *Workspace) clearPending() error {
	if err := os.Remove(w.path(pendingFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("recording the end of the apply: %w", err)
	}
	return nil
}

// Output returns the module's outputs as JSON, by name.
func (w *Workspace) Output(ctx context.Context) (map[string]json.RawMessage, error) {
	values := map[string]json.RawMessage{}
	err := w.run(ctx, "terraform output", func(c command) error {
		outputs, err := c.Output(ctx)
		for name, one := range outputs {
			values[name] = one.Value
		}
		return err
	})
	return values, err
}

// Versions returns the version of the tool, and the versions of its providers by address, for reports.
func (w *Workspace) Versions(ctx context.Context) (tool string, providers map[string]string, err error) {
	providers = map[string]string{}
	err = w.run(ctx, "terraform version", func(c command) error {
		own, others, err := c.Version(ctx, true)
		if err != nil {
			return err
		}
		tool = own.String()
		for address, version := range others {
			providers[address] = version.String()
		}
		return nil
	})
	return tool, providers, err
}
