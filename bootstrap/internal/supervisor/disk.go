package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/control"
)

const (
	blockSize = 4096
	// uploadAbandoned is the age at which a file no longer shows that a snapshot is being uploaded.
	uploadAbandoned = 10 * time.Minute
)

var errUpload = errors.New("the disk is not tested during the upload of a snapshot, which can saturate a healthy one")

// testDisk writes under the same I/O limits as Vault. One test runs at a time, and a request that is still waiting at
// its deadline is dropped, so that writes do not accumulate on a stalled disk.
func (w *watcher) testDisk(request control.Request) error {
	select {
	case w.diskTurn <- struct{}{}:
		defer func() { <-w.diskTurn }()
	case <-time.After(time.Until(request.Deadline)):
		return os.ErrDeadlineExceeded
	}
	uploads, _ := filepath.Glob(w.path(tmpDir, "snapshot*")) // the pattern is valid
	if slices.ContainsFunc(uploads, isRecent) {
		return errUpload
	}
	// Direct I/O does not wait for the file system's journal, which other processes share.
	file := w.path(tmpDir, "disk-test")
	err := writeBlocks(file, directIO, request.Blocks)
	if err != nil {
		err = writeBlocks(file, 0, request.Blocks)
	}
	return err
}

func isRecent(file string) bool {
	info, err := os.Stat(file)
	return err == nil && time.Since(info.ModTime()) < uploadAbandoned
}

// writeBlocks syncs the file unless flag selects direct I/O.
func writeBlocks(name string, flag, blocks int) error {
	// Direct I/O requires a buffer that is aligned to a page.
	block, err := unix.Mmap(-1, 0, blockSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(block) }()
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|flag, 0o600)
	if err != nil {
		return err
	}
	for i := 0; i < blocks && err == nil; i++ {
		_, err = file.Write(block)
	}
	if err == nil && flag == 0 {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
