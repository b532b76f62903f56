package vaultdb

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"time"

	bolt "go.etcd.io/bbolt"
)

// IsUnjoined reports whether the database is certainly empty, although Raft has state next to it. Vault must not be
// running.
func IsUnjoined(path string) bool {
	hasData, err := hasKeys(path, bucket)
	if hasData || err != nil {
		return false
	}
	hasState, err := hasKeys(filepath.Join(filepath.Dir(path), "raft", "raft.db"), "conf", "logs")
	return hasState && err == nil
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
	db, err := bolt.Open(file, 0, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return false, err
	}
	defer db.Close()
	err = db.View(func(tx *bolt.Tx) error {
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
