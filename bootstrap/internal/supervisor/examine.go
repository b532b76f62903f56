package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
)

const (
	blockSize = 4096
	// uploadAbandoned is the age at which a file no longer shows that a snapshot is being uploaded.
	uploadAbandoned = 10 * time.Minute
)

var errUpload = errors.New("the disk is not tested during the upload of a snapshot, which can saturate a healthy one")

// examine tests the two outputs for which every request of a client waits.
func (w *watcher) examine(request control.Request) (control.Defect, error) {
	if w.logBlocked(time.Until(request.Deadline) / 2) {
		return control.BlockedLog, nil
	}
	err := w.testDisk(request)
	if err == nil || errors.Is(err, errUpload) {
		return "", err
	}
	return control.BadDisk, nil
}

// logBlocked reports whether standard output, which is also Vault's, stays full. It writes nothing.
func (c container) logBlocked(timeout time.Duration) bool {
	out, isFile := c.out.(*os.File)
	if !isFile {
		return false
	}
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(out.Fd()), Events: unix.POLLOUT}}, max(0, int(timeout.Milliseconds())))
	return err == nil && ready == 0
}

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

func isRecent(file string) bool { return time.Since(modified(file)) < uploadAbandoned }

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
