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
func (f Files) PrepareReload() error { return makePipe(f.reload()) }

func makePipe(path string) error {
	err := unix.Mkfifo(path, 0o600)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("creating the named pipe %s: %w", path, err)
	}
	return nil
}

// Reload makes the script in Vault's container send SIGHUP to Vault. It fails instead of waiting for the script.
func (f Files) Reload() error { return f.signal("") }

// Restart makes the script send SIGTERM to Vault, after which the kubelet restarts the container.
func (f Files) Restart() error { return f.signal("TERM") }

// Quit makes the script send SIGQUIT to Vault, which exits without waiting for its disk. Vault is the container's first
// process, so the kernel would discard a SIGKILL from the script.
func (f Files) Quit() error { return f.signal("QUIT") }

// signal sends the name of a signal to the script. An empty name means HUP.
func (f Files) signal(name string) error { return writePipe(f.reload(), name) }

func writePipe(path, line string) error {
	pipe, err := os.OpenFile(path, os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("signaling the Vault container: %w", err)
	}
	_, err = pipe.WriteString(line + "\n")
	return errors.Join(err, pipe.Close())
}
