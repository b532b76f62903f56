// Package vaultdb accesses the entries of package barrier in vault.db, the bbolt database with a pod's copy of Vault's
// storage. It needs no key.
package vaultdb

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

// bucket holds Vault's storage.
const bucket = "data"

// readAttempts bounds the reads that Vault's writes can disturb. A read takes far less time than a write's fsync.
const readAttempts = 100

// Read returns the entries that package barrier lists, and the upgrade keys that lead to the newest term. Vault may be
// running.
func Read(path string) (barrier.Entries, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|noAccessTime, 0)
	if errors.Is(err, os.ErrPermission) { // only the file's owner may use that flag
		file, err = os.Open(path)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	for range readAttempts {
		var entries barrier.Entries
		entries, err = view(file, readEntries)
		if err == nil {
			return entries, nil
		}
	}
	return nil, fmt.Errorf("reading %s: %w", path, err)
}

func readEntries(get func(path string) []byte) barrier.Entries {
	entries := barrier.Entries{}
	add := func(path string) bool {
		value := get(path)
		if value != nil {
			entries[path] = value
		}
		return value != nil
	}
	for _, path := range barrier.Paths {
		add(path)
	}
	for term, found := entries.Term(), true; found && term > 1; term-- {
		found = add(barrier.UpgradePath(term - 1))
	}
	return entries
}

// Apply carries out a repair in one transaction. Vault must not be running.
func Apply(path string, repair barrier.Repair) error {
	// These are Vault's options for the free list.
	options := &bolt.Options{Timeout: 5 * time.Second, FreelistType: bolt.FreelistMapType, NoFreelistSync: true}
	current, err := Read(path)
	if err != nil {
		return err
	}
	if !repair.AppliesTo(current) {
		return errors.New("Vault has written its keys since the sidecar examined them")
	}
	db, err := bolt.Open(path, 0o600, options)
	if err != nil {
		return fmt.Errorf("opening %s: %w", path, err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		data := tx.Bucket([]byte(bucket))
		var errs []error
		for key, value := range repair.After() {
			switch {
			case value == nil:
				errs = append(errs, data.Delete([]byte(key)))
			case !bytes.Equal(value, repair.Before[key]):
				errs = append(errs, data.Put([]byte(key), value))
			}
		}
		return errors.Join(errs...)
	})
	return errors.Join(err, db.Close())
}
