package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
)

// Stdin is the name of standard input as a backup.
const Stdin = "-"

// CheckBackup validates [Options.Backup] without contacting a server.
func CheckBackup(backup string) error {
	switch {
	case backup == "" || backup == Stdin:
		return nil
	case strings.Contains(backup, "://"):
		_, err := parseBucket(backup)
		return err
	}
	info, err := os.Stat(backup)
	if err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: pass one snapshot in it", backup)
	}
	return err
}

// fetch reads the backup to its end. t may be nil if the backup is specified.
func (d *drill) fetch(ctx context.Context, t *target.Target) (*rehearse.Archive, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Rehearsal.Timeout)
	defer cancel()
	slog.Info("reading and verifying the backup")
	switch {
	case d.Backup == "":
		return d.fromStack(ctx, t)
	case d.Backup == Stdin:
		return receive(ctx, "standard input", func() (io.ReadCloser, error) { return io.NopCloser(d.Stdin), nil })
	case strings.Contains(d.Backup, "://"):
		return fromBucket(ctx, d.Backup)
	case rehearse.CheckSnapshotFile(d.Backup) == nil:
		return rehearse.OpenArchive(d.Backup)
	}
	return receive(ctx, d.Backup, func() (io.ReadCloser, error) { return os.Open(d.Backup) }) // a pipe
}

// receive returns when ctx ends, even if a pipe blocks.
func receive(ctx context.Context, name string, open func() (io.ReadCloser, error)) (*rehearse.Archive, error) {
	out, in := io.Pipe()
	defer out.Close()
	defer context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })()
	go func() {
		source, err := open()
		if err == nil {
			_, err = io.Copy(in, source)
			_ = source.Close()
		}
		in.CloseWithError(err)
	}()
	return rehearse.ReceiveArchive(name, func(w io.Writer) error {
		_, err := io.Copy(w, out)
		return err
	})
}

// fromStack reads the newest snapshot that the hardened stack has stored.
func (d *drill) fromStack(ctx context.Context, t *target.Target) (*rehearse.Archive, error) {
	location, isStack, err := stack.SnapshotLocation(ctx, t.Client, t.Namespace)
	directory, onVolume := strings.CutPrefix(location, "file://")
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", rehearse.ErrCluster, err)
	case !isStack:
		return nil, errors.New("only the hardened stack's backups are found automatically: pass a snapshot file, - for " +
			"standard input, or a gs:// or s3:// prefix")
	case onVolume:
		return fromVolume(ctx, t, directory)
	case location != "":
		return fromBucket(ctx, strings.TrimSuffix(location, "/")+"/vault-")
	case !d.Disposable:
		return rehearse.MissingArchive("a backup of this stack", errors.New("none exists: set snapshots in the stack's settings")), nil
	}
	d.limits = append(d.limits, "a stored backup: the stack on kind stores none")
	return rehearse.ReceiveArchive("a new snapshot", func(w io.Writer) error {
		return t.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
			root.SetClientTimeout(0) // a large snapshot is slow; ctx limits it
			return root.Sys().RaftSnapshotWithContext(ctx, w)
		})
	})
}

// fromVolume reads through Vault's container, because the sidecar's image has no shell.
func fromVolume(ctx context.Context, t *target.Target, directory string) (*rehearse.Archive, error) {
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
		return rehearse.MissingArchive("file://"+directory, errNoBackup), nil
	}
	file := path.Join(directory, slices.Max(names)) // the names sort by time
	return rehearse.ReceiveArchive("file://"+file, func(w io.Writer) error {
		return t.Exec(ctx, active.Pod.Name, nil, w, "cat", file)
	})
}
