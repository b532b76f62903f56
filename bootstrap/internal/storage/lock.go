package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another process holds the storage lock.
var ErrLocked = errors.New("the storage is locked by another process")

// lockedTimeout is how long Lock waits, because Locked briefly holds the lock.
const lockedTimeout = 100 * time.Millisecond

// Lock keeps the sidecar from acting on the storage during a restore. It lasts until release or process exit.
func (d *Dir) Lock() (release func() error, err error) {
	f, err := os.OpenFile(d.file(lock), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the storage lock: %w", err)
	}
	for end := time.Now().Add(lockedTimeout); ; {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return f.Close, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Now().After(end) {
			break
		}
		time.Sleep(lockedTimeout / 20) // a nonblocking flock must be polled
	}
	_ = f.Close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, ErrLocked
	}
	return nil, fmt.Errorf("locking the storage: %w", err)
}

// Locked reports whether a process holds the lock.
func (d *Dir) Locked() (bool, error) {
	f, err := os.Open(d.file(lock))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("opening the storage lock: %w", err)
	}
	defer f.Close() // which unlocks
	// Use a shared lock, so that concurrent checks do not conflict.
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	switch {
	case errors.Is(err, unix.EWOULDBLOCK):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("checking the storage lock: %w", err)
	}
	return false, nil
}
