package handover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

// DefaultDone is the file that signals the end of a handover. The other files are in the same directory.
const DefaultDone = "/run/handover/done"

// Files are the messages between the preStop hooks of the two containers; see the documentation of
// the package.
type Files struct {
	Done string // path
}

func (f Files) active() string   { return filepath.Join(filepath.Dir(f.Done), "active") }
func (f Files) former() string   { return filepath.Join(filepath.Dir(f.Done), "former") }
func (f Files) begun() string    { return filepath.Join(filepath.Dir(f.Done), "begun") }
func (f Files) hung() string     { return filepath.Join(filepath.Dir(f.Done), "hung") }
func (f Files) loading() string  { return filepath.Join(filepath.Dir(f.Done), "loading") }
func (f Files) memory() string   { return filepath.Join(filepath.Dir(f.Done), "memory") }
func (f Files) stuck() string    { return filepath.Join(filepath.Dir(f.Done), "stuck") }
func (f Files) stopping() string { return filepath.Join(filepath.Dir(f.Done), "stopping") }

// Clear removes files left by a previous run of the sidecar container.
func (f Files) Clear() error {
	err := errors.Join(removeIfExists(f.begun()), removeIfExists(f.stuck()), removeIfExists(f.Done))
	if err != nil {
		return fmt.Errorf("removing a stale handover file: %w", err)
	}
	return nil
}

func removeIfExists(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Begin tells Vault's hook to wait.
func (f Files) Begin() error { return f.touch(f.begun()) }

// Stuck tells Vault's hook to kill Vault immediately. Call it before End.
func (f Files) Stuck() error { return f.touch(f.stuck()) }

// Killed reports whether Stuck was called. A killed Vault does not announce that it is sealed.
func (f Files) Killed() bool {
	_, err := os.Stat(f.stuck())
	return err == nil
}

// Hung tells Vault's container to kill Vault because it hangs.
func (f Files) Hung() error { return f.touch(f.hung()) }

// End tells Vault's hook that Vault may be stopped.
func (f Files) End() error { return f.touch(f.Done) }

// setRole records whether Vault is active, and reports whether it has just stepped down. The files keep that state
// across restarts of the sidecar.
func (f Files) setRole(active bool) (steppedDown bool, err error) {
	if active {
		return false, errors.Join(f.touch(f.loading()), f.touch(f.active()))
	}
	err = os.Rename(f.active(), f.former())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// ActiveSince returns when Vault announced that it becomes active, or the zero time if it has stepped down since.
func (f Files) ActiveSince() time.Time {
	announced, err := os.Stat(f.active())
	if err != nil {
		return time.Time{}
	}
	return announced.ModTime()
}

// Loading reports whether Vault has announced that it becomes active, and Loaded has not been called since.
func (f Files) Loading() bool {
	_, err := os.Stat(f.loading())
	return err == nil
}

// Loaded records that Vault has responded since its announcement.
func (f Files) Loaded() {
	_ = os.Remove(f.loading()) // after a failure, the next response repeats this
}

// Memory returns Vault's anonymous memory and its container's limit, in bytes.
func (f Files) Memory() (used, limit float64, err error) {
	text, err := os.ReadFile(f.memory())
	if err == nil {
		_, err = fmt.Sscan(string(text), &used, &limit)
	}
	return used, limit, err
}

// InProgress reports whether Vault is stopping and still waits for the handover.
func (f Files) InProgress() bool {
	_, err := os.Stat(f.Done)
	return errors.Is(err, fs.ErrNotExist) && f.StopBegun()
}

func (f Files) touch(path string) error {
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		return fmt.Errorf("signaling the Vault container (mount a volume shared by both containers at %s, or set --handover-done): %w", filepath.Dir(f.Done), err)
	}
	return nil
}

// maxStopAge exceeds the duration of any stop and the pod's grace period. An older file was left by a hook that did
// not finish.
const maxStopAge = 150 * time.Second

// StopBegun reports whether Vault's hook has signaled that Vault is stopping.
func (f Files) StopBegun() bool { return f.stopAge() < maxStopAge }

// stopAge returns the time since that signal, or maxStopAge without one.
func (f Files) stopAge() time.Duration {
	signaled, err := os.Stat(f.stopping())
	if err != nil {
		return maxStopAge
	}
	return max(0, time.Since(signaled.ModTime()))
}

// Stopping reports whether Vault is stopping too. It waits up to Company for the signal from Vault's hook.
func (f Files) Stopping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, Company)
	defer cancel()
	return vault.Await(ctx, pollEvery/2, func(context.Context) (bool, error) { return f.StopBegun(), nil }) == nil
}

// PodLog returns the output of the container's first process. A hook's own output does not appear in the pod's log.
func PodLog() io.WriteCloser {
	if f, err := os.OpenFile("/proc/1/fd/1", os.O_WRONLY|os.O_APPEND, 0); err == nil {
		return f
	}
	return os.Stdout
}
