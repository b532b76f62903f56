package handover

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

func (f Files) reload() string { return filepath.Join(filepath.Dir(f.Done), "reload") }

// PrepareReload creates the named pipe for Reload. The script in Vault's container opens it when it starts Vault.
func (f Files) PrepareReload() error {
	err := unix.Mkfifo(f.reload(), 0o600)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("creating the named pipe %s: %w", f.reload(), err)
	}
	return nil
}

// Reload makes the script in Vault's container send SIGHUP to Vault. It fails instead of waiting for the script.
func (f Files) Reload() error { return f.signal("") }

// Restart makes the script send SIGTERM to Vault, after which the kubelet restarts the container.
func (f Files) Restart() error { return f.signal("TERM") }

// signal sends the name of a signal to the script. An empty name means HUP.
func (f Files) signal(name string) error {
	pipe, err := os.OpenFile(f.reload(), os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("signaling the Vault container: %w", err)
	}
	_, err = pipe.WriteString(name + "\n")
	return errors.Join(err, pipe.Close())
}
