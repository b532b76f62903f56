package rollout

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

var errInCI = errors.New("$CI is set, and the default snapshot would be deleted with this job's runner: " +
	"pass --snapshot FILE on storage that outlasts the job and is not among its artifacts")

// defaultSnapshot returns the default for Options.Snapshot, or "" if the upgrade uses no snapshot.
func (u *running) defaultSnapshot() (string, error) {
	dir, err := snapshotDir()
	recorded := u.set.snapshot
	switch {
	case u.roller.wasActive && u.set.readOnly && err == nil: // such an upgrade cannot record the path in the StatefulSet
		return u.earlierSnapshot(dir), nil
	case u.roller.wasActive:
		return "", nil
	case recorded != "" && filepath.Dir(recorded) != dir && isDir(filepath.Dir(recorded)):
		return recorded, nil // the user chose it for an earlier attempt
	case u.opts.Disposable:
		return "", nil
	case u.opts.InCI:
		return "", errInCI
	case err != nil:
		return "", err
	case u.opts.Artifacts != "" && contains(u.opts.Artifacts, dir):
		return "", fmt.Errorf("the directory for snapshots, %s, is inside the artifacts directory, which pipelines upload: "+
			"pass --snapshot FILE, or another --artifacts", dir)
	}
	return filepath.Join(dir, u.snapshotPrefix()+time.Now().UTC().Format("20060102t150405.000")+".snap"), nil
}

// snapshotDir follows the XDG Base Directory Specification. Unlike a cache, the state directory is not cleared, and
// unlike the working directory, it is neither committed nor uploaded.
func snapshotDir() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("finding the directory for snapshots: %w: pass --snapshot FILE", err)
		}
		state = filepath.Join(home, ".local", "state")
	}
	return filepath.Abs(filepath.Join(state, "vaultproof", "snapshots"))
}

// snapshotPrefix begins the names of this upgrade's default snapshots, which end with their time.
func (u *running) snapshotPrefix() string {
	version := strings.NewReplacer("/", "_", ":", "_").Replace(u.result.To)
	return fmt.Sprintf("%s-%.8s-before-%s-", u.set.t.Namespace, u.set.uid, version)
}

// earlierSnapshot returns the newest default snapshot of this upgrade, or "".
func (u *running) earlierSnapshot(dir string) string {
	files, _ := os.ReadDir(dir) // an earlier attempt may have run on another machine
	for _, file := range slices.Backward(files) {
		path := filepath.Join(dir, file.Name())
		named := strings.HasPrefix(file.Name(), u.snapshotPrefix()) && filepath.Ext(path) == ".snap"
		if named && u.set.verifySnapshot(path) == nil {
			return path
		}
	}
	return ""
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// contains reports whether the absolute path is, or will be, in dir. Both may lead through symbolic links.
func contains(dir, path string) bool {
	outer, _ := os.Stat(dir) // nil if it does not exist yet
	dir, _ = filepath.Abs(dir)
	for ; ; path = filepath.Dir(path) {
		inner, _ := os.Stat(path)
		if path == dir || os.SameFile(outer, inner) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}
