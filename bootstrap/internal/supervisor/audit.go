package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// auditFiles is the number of files: the current one, and audit.log.1 to audit.log.4.
	auditFiles = 5
	// The files share the data volume. Together they get a tenth of the space that Vault's data leaves, within these limits.
	auditShare                     = 10
	minAuditBudget, maxAuditBudget = auditFiles << 20, auditFiles * 64 << 20
)

// repairAuditFile undoes the fault of the check OPS-01, which cannot do that itself if the container is killed.
func (c container) repairAuditFile() {
	file := c.path(auditFile)
	target, _ := os.Readlink(file) // empty for a regular file
	if target == "vaultproof-missing-directory/audit.log" {
		_ = os.Rename(file+".vaultproof", file) // Vault reports a file that it cannot use
	}
}

// limitAuditFiles never returns. It is not one of the watcher's duties, because a stalled disk can block it.
func (c container) limitAuditFiles() {
	for range time.Tick(roundInterval) {
		var volume unix.Statfs_t
		err := unix.Statfs(c.path(dataDir), &volume)
		if err == nil {
			err = c.fitAuditFiles(int64(volume.Bavail) * int64(volume.Bsize))
		}
		if err != nil {
			c.logf("supervisor: limiting the audit files: %v", err)
		}
	}
}

// fitAuditFiles deletes the oldest files until the others fit, and rotates a full one. free is the volume's free space.
func (c container) fitAuditFiles(free int64) error {
	var sizes [auditFiles]int64
	var total int64
	for n := range sizes {
		info, err := os.Stat(c.auditFile(n))
		if err == nil { // Vault reports a file that it cannot use
			sizes[n] = info.Size()
			total += sizes[n]
		}
	}
	budget := min(max((free+total)/auditShare, minAuditBudget), maxAuditBudget)
	for n := auditFiles - 1; n > 0 && total > budget; n-- {
		err := os.RemoveAll(c.auditFile(n))
		if err != nil {
			return err
		}
		total -= sizes[n]
	}
	if sizes[0] < budget/auditFiles {
		return nil
	}
	return c.rotateAuditFile()
}

// rotateAuditFile loses no new record, because Vault writes to the renamed file until the signal.
func (c container) rotateAuditFile() error {
	for n := auditFiles - 1; n > 0; n-- {
		err := os.Rename(c.auditFile(n-1), c.auditFile(n))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	c.logf("the audit file is full, Vault begins a new one")
	return c.signal(unix.SIGHUP)
}

// auditFile returns the path of the file that was rotated n times.
func (c container) auditFile(n int) string {
	if n == 0 {
		return c.path(auditFile)
	}
	return fmt.Sprint(c.path(auditFile), ".", n)
}
