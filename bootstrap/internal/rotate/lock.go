package rotate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// ErrRunning means that a rotation holds the lock.
var ErrRunning = errors.New("a key rotation is running")

// Lock is the file that a rotation locks. Meanwhile, the pod's sidecar does not provision Vault, which would revoke the
// rotation's root token, and neither takes snapshots nor moves leadership. The lock ends with its process.
type Lock string

// LockIn returns the lock of a pod.
func LockIn(dir control.Dir) Lock { return Lock(filepath.Join(string(dir), "rotation.lock")) }

// Acquire waits for those who share the lock. It returns ErrRunning if another rotation holds it.
func (l Lock) Acquire(ctx context.Context) (release func(), err error) {
	waitErr := vault.Await(ctx, 50*time.Millisecond, func(context.Context) (bool, error) {
		release, err = l.flock(unix.LOCK_EX)
		return !errors.Is(err, ErrRunning) || l.Running(), nil
	})
	return release, errors.Join(err, waitErr)
}

// Share keeps a rotation from starting until release is called. ok is false if one is running.
func (l Lock) Share() (release func(), ok bool) {
	release, err := l.flock(unix.LOCK_SH)
	if err != nil {
		return func() {}, !errors.Is(err, ErrRunning) // a rotation cannot open the file either
	}
	return release, true
}

// Running reports whether a rotation holds the lock.
func (l Lock) Running() bool {
	release, ok := l.Share()
	release()
	return !ok
}

func (l Lock) flock(mode int) (release func(), err error) {
	f, err := os.OpenFile(string(l), os.O_CREATE|os.O_RDONLY, 0o640)
	if err == nil {
		err = unix.Flock(int(f.Fd()), mode|unix.LOCK_NB)
		if err == nil {
			return func() { _ = f.Close() }, nil
		}
		_ = f.Close()
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, ErrRunning
	}
	return nil, fmt.Errorf("locking the rotation: %w", err)
}
