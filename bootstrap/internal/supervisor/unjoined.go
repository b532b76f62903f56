package supervisor

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
)

// discardUnfinishedJoin repairs a pod that was stopped after it answered the leader's challenge, and before it received
// any data. Vault could neither use that Raft state, whose TLS key is part of the data, nor join again: it would fail
// with "cluster already has state". Any doubt leaves the storage unchanged.
func (c container) discardUnfinishedJoin() {
	hasData, err := hasKeys(c.path(dataDir, raftFiles[0]), "data")
	if hasData || err != nil {
		return
	}
	hasState, err := hasKeys(c.path(dataDir, raftFiles[1], "raft.db"), "conf", "logs")
	if !hasState || err != nil {
		return
	}
	// The log is kept, because it has the newest writes if the pod had data and lost vault.db.
	dir := fmt.Sprintf("unjoined-%d", time.Now().UnixNano())
	c.logf("this pod has Raft state but no data, so it was stopped while it joined; moving that state to %s to join again", dir)
	err = c.moveAside(dir)
	if err != nil {
		c.logf("cannot move the Raft state, so delete this pod's PVC and then the pod: %v", err)
	}
}

// hasKeys reports whether one of the buckets of a database is not empty.
func hasKeys(file string, buckets ...string) (found bool, err error) {
	// bbolt panics on a damaged file, which is for Vault to report.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = errors.New("the database is damaged")
		}
	}()
	db, err := bbolt.Open(file, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return false, err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			bucket := tx.Bucket([]byte(name))
			if bucket == nil {
				return fmt.Errorf("%s has no bucket %s", file, name)
			}
			key, _ := bucket.Cursor().First()
			found = found || key != nil
		}
		return nil
	})
	return found, err
}
