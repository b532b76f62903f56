package runner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Files in a workspace after an apply and a plan, relative to Dir. A module without providers has no lock file.
const (
	StateFile = moduleDir + "/terraform.tfstate"
	PlanFile  = moduleDir + "/" + planFile
	LockFile  = moduleDir + "/.terraform.lock.hcl"
	LogFile   = logFile
	// ProvidersDir contains only the providers that init installs.
	ProvidersDir = moduleDir + "/.terraform/providers"
)

// Files returns all regular files in the workspace, relative to Dir: the state and its backup, plan, lock file, log,
// .terraform and anything else that the tool wrote. It omits providers that are symlinks to a mirror.
func (w *Workspace) Files() ([]string, error) {
	var files []string
	err := filepath.WalkDir(w.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		below, err := filepath.Rel(w.dir, path)
		files = append(files, below)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listing the files of the workspace: %w", err)
	}
	return files, nil
}

// restrictPermissions removes group and world access from the files, which the tool creates world-readable. Until
// then, the directory's mode protects them. It ignores files that disappear, such as the lock of another process
// that is applying this workspace.
func (w *Workspace) restrictPermissions() error {
	err := filepath.WalkDir(w.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink == 0 {
			err = makePrivate(path, entry)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("restricting the workspace's file permissions: %w", err)
	}
	return nil
}

func makePrivate(path string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	return os.Chmod(path, info.Mode().Perm()&^0o077)
}
