package handover

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

func (f Files) disk() string        { return filepath.Join(filepath.Dir(f.Done), "disk") }
func (f Files) diskPending() string { return f.disk() + "-pending" }
func (f Files) diskWritten() string { return f.disk() + "-written" }

// PrepareDisk creates the named pipe for WriteDisk. The script in Vault's container opens it when it starts Vault.
func (f Files) PrepareDisk() error {
	return errors.Join(makePipe(f.disk()), removeIfExists(f.diskPending()))
}

// WriteDisk makes the script write blocks to Vault's data volume, one after the other, and waits for the result. The
// sidecar cannot do that itself, because limits on I/O apply to each container separately. An earlier test that is still
// running uses up the time, so requests do not accumulate on a stalled disk. WriteDisk is not safe for concurrent use.
func (f Files) WriteDisk(ctx context.Context, blocks int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := f.awaitDisk(ctx)
	if err != nil {
		return err
	}
	err = errors.Join(removeIfExists(f.diskWritten()), f.touch(f.diskPending()), writePipe(f.disk(), strconv.Itoa(blocks)))
	if err != nil {
		return errors.Join(err, removeIfExists(f.diskPending()))
	}
	err = f.awaitDisk(ctx)
	if err == nil {
		_, err = os.Stat(f.diskWritten())
	}
	return err
}

func (f Files) awaitDisk(ctx context.Context) error {
	return vault.Await(ctx, 15*time.Millisecond, func(context.Context) (bool, error) {
		_, err := os.Stat(f.diskPending())
		return err != nil, nil
	})
}
