package provision

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
)

// withoutDevice returns the distinct AuditFiles that lack a device, and the existing devices by mount. Devices for
// other files or of other types are not managed here.
func (p *Provisioner) withoutDevice(ctx context.Context, as *api.Client) (files []string, have map[string]*api.Audit, err error) {
	if len(p.AuditFiles) == 0 {
		return nil, nil, nil
	}
	if have, err = as.Sys().ListAuditWithContext(ctx); err != nil {
		return nil, nil, fmt.Errorf("listing audit devices: %w", err)
	}
	written := map[string]bool{}
	for _, a := range have {
		if a.Type == "file" {
			written[a.Options["file_path"]] = true
		}
	}
	for _, file := range p.AuditFiles {
		if !written[file] {
			files, written[file] = append(files, file), true
		}
	}
	return files, have, nil
}

// audit enables a device for each of AuditFiles that has none.
func (p *Provisioner) audit(ctx context.Context, root *api.Client) error {
	files, have, err := p.withoutDevice(ctx, root)
	if err != nil {
		return err
	}
	for _, file := range files {
		name := unusedMount(auditName(file), have)
		device := &api.EnableAuditOptions{Type: "file", Description: "kept by the bootstrap sidecar", Options: map[string]string{"file_path": file}}
		failpoint.Hit("before-audit-" + name)
		if err := root.Sys().EnableAuditWithOptionsWithContext(ctx, name, device); err != nil {
			return fmt.Errorf("enabling the audit device for %s (the path must be writable by Vault on every pod): %w", file, err)
		}
		failpoint.Hit("after-audit-" + name)
		have[name+"/"] = &api.Audit{}
		p.Log.Info("audit device enabled", "file", file, "device", name)
	}
	return nil
}

// auditName returns the mount for a file's device: file-<base name without extension>.
func auditName(file string) string {
	base := path.Base(file)
	return "file-" + strings.TrimSuffix(base, path.Ext(base))
}

// unusedMount returns name, or name-2 and so on if the mount is taken because the file moved or two share a base name.
func unusedMount(name string, have map[string]*api.Audit) string {
	mounts, unused := slices.Collect(maps.Keys(have)), name
	taken := func(mount string) bool { return strings.HasPrefix(mount, unused+"/") }
	for n := 2; slices.ContainsFunc(mounts, taken); n++ {
		unused = fmt.Sprintf("%s-%d", name, n)
	}
	return unused
}
