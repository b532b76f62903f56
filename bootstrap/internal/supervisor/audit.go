package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// The audit file is rotated at auditFileSize, and oldAuditFiles are kept.
const auditFileSize, oldAuditFiles = 64 << 20, 4

// limitAuditFiles never returns. It is not one of the watcher's duties, because a stalled disk can block it.
func (c container) limitAuditFiles() {
	for range time.Tick(roundInterval) {
		err := c.rotateAuditFile()
		if err != nil {
			c.logf("supervisor: %v", err)
		}
	}
}

// rotateAuditFile loses no record, because Vault writes to the renamed file until the signal.
func (c container) rotateAuditFile() error {
	file := c.path(auditFile)
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() || info.Size() < auditFileSize {
		return nil // Vault reports a file that it cannot use
	}
	for n := oldAuditFiles - 1; n > 0; n-- {
		err := os.Rename(fmt.Sprint(file, ".", n), fmt.Sprint(file, ".", n+1))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	err = os.Rename(file, file+".1")
	if err != nil {
		return err
	}
	c.logf("the audit file is full, Vault begins a new one")
	return c.signal(unix.SIGHUP)
}
