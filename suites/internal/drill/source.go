package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// CheckBackup validates [Options.Backup] without contacting a server.
func CheckBackup(backup string) error {
	switch {
	case backup == "":
		return nil
	case strings.Contains(backup, "://"):
		_, err := parseBucket(backup)
		return err
	}
	return snapshotfile.CheckPath(backup)
}

// fetch reads the backup to its end. t may be nil if the backup is specified.
func (d *drill) fetch(ctx context.Context, t *target.Target) (*vaultcopy.Archive, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Copy.Timeout)
	defer cancel()
	slog.Info("reading and verifying the backup")
	switch {
	case d.Backup == "":
		return d.fromStack(ctx, t)
	case strings.Contains(d.Backup, "://"):
		return d.fromBucket(ctx, d.Backup)
	}
	return vaultcopy.OpenArchive(ctx, d.Backup)
}

// fromStack reads the newest snapshot that the hardened stack has stored.
func (d *drill) fromStack(ctx context.Context, t *target.Target) (*vaultcopy.Archive, error) {
	location, isStack, err := stack.SnapshotLocation(ctx, t.Client, t.Namespace)
	directory, onVolume := strings.CutPrefix(location, "file://")
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", vaultcopy.ErrCluster, err)
	case !isStack:
		return nil, errors.New("only the hardened stack's backups are found automatically: pass a snapshot file, - for " +
			"standard input, or a gs:// or s3:// prefix")
	case onVolume:
		return fromVolume(ctx, t, directory)
	case location != "":
		return d.fromBucket(ctx, strings.TrimSuffix(location, "/")+"/vault-")
	case !d.Disposable:
		return vaultcopy.MissingArchive("a backup of this stack", errors.New("none exists: set snapshots in the stack's settings")), nil
	}
	d.limits = append(d.limits, "a stored backup: the stack on kind stores none")
	file, err := snapshotfile.Receive(ctx, func(w io.Writer) error {
		return t.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
			root.SetClientTimeout(0) // a large snapshot is slow; ctx limits it
			return root.Sys().RaftSnapshotWithContext(ctx, w)
		})
	})
	return vaultcopy.NewArchive("a new snapshot", file, err)
}

// fromVolume reads through Vault's container, because the sidecar's image has no shell.
func fromVolume(ctx context.Context, t *target.Target, directory string) (*vaultcopy.Archive, error) {
	active, err := t.Active(ctx)
	if err != nil {
		return nil, err
	}
	if mount, _ := podspec.MountOf(kube.Container(active.Pod.Spec, t.Container), directory); mount == nil {
		return nil, fmt.Errorf("the container %s does not mount the snapshots in %s: mount them there read-only, or pass a copy of one",
			t.Container, directory)
	}
	listing, err := t.ExecOutput(ctx, active.Pod.Name, "ls", directory)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(strings.Fields(listing), func(name string) bool {
		matches, _ := path.Match("vault-*.snap", name)
		return !matches
	})
	if len(names) == 0 {
		return vaultcopy.MissingArchive("file://"+directory, errNoBackup), nil
	}
	newest := path.Join(directory, slices.Max(names)) // the names sort by time
	file, err := snapshotfile.Receive(ctx, func(w io.Writer) error { return t.Exec(ctx, active.Pod.Name, nil, w, "cat", newest) })
	return vaultcopy.NewArchive("file://"+newest, file, err)
}
