package vaultdb

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"
	bolt "go.etcd.io/bbolt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
)

func create(t *testing.T, entries barrier.Entries) *bolt.DB {
	db, err := bolt.Open(filepath.Join(t.TempDir(), "vault.db"), 0o600, &bolt.Options{NoSync: true})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = db.Close() })
	NewWithT(t).Expect(put(db, entries)).To(Succeed())
	return db
}

func put(db *bolt.DB, entries barrier.Entries) error {
	return db.Update(func(tx *bolt.Tx) error {
		data, err := tx.CreateBucketIfNotExists([]byte(bucket))
		for path, value := range entries {
			if err == nil {
				err = data.Put([]byte(path), value)
			}
		}
		return err
	})
}

func TestReadsADatabaseThatIsInUse(t *testing.T) {
	for _, others := range []int{0, 50, 20_000} { // an inline bucket, one leaf or a few, and several levels
		g := NewWithT(t)
		want := barrier.Entries{barrier.RootKeyCopyPath: {0, 0, 0, 4, 2}, barrier.UpgradePath(3): {3}, barrier.UpgradePath(2): {2}}
		if others > 0 {
			want[barrier.KeyringPath] = bytes.Repeat([]byte("k"), 30_000)
		}
		db := create(t, want)
		more := barrier.Entries{}
		for i := range others {
			more[[]string{"auth/", "core/m", "logical/"}[i%3]+rand.Text()] = make([]byte, 100)
		}
		g.Expect(put(db, more)).To(Succeed())
		g.Expect(Read(db.Path())).To(Equal(want), "with %d other entries", others)
	}
}

func TestReadsOneTransaction(t *testing.T) {
	g := NewWithT(t)
	both := func(n int) barrier.Entries {
		value := bytes.Repeat(fmt.Append(nil, n), 3000)
		return barrier.Entries{barrier.RootKeyPath: value, barrier.KeyringPath: value}
	}
	db := create(t, both(0))
	var stop atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 1; !stop.Load(); n++ {
			_ = put(db, both(n))
		}
	})
	defer writer.Wait()
	defer stop.Store(true)
	for range 200 {
		var entries barrier.Entries
		// Without fsync, the writer can disturb every attempt of one call.
		g.Eventually(func() (err error) { entries, err = Read(db.Path()); return err }, "1m").Should(Succeed())
		g.Expect(entries[barrier.RootKeyPath]).To(And(Not(BeEmpty()), Equal(entries[barrier.KeyringPath])))
	}
}

func TestRejectsOtherFiles(t *testing.T) {
	for _, content := range [][]byte{nil, make([]byte, 1<<16), bytes.Repeat([]byte{0xff}, 1<<16)} {
		g, path := NewWithT(t), filepath.Join(t.TempDir(), "vault.db")
		g.Expect(os.WriteFile(path, content, 0o600)).To(Succeed())
		g.Expect(Read(path)).Error().To(HaveOccurred())
	}
}

func TestAppliesARepairOnlyToItsEntries(t *testing.T) {
	g := NewWithT(t)
	torn := barrier.Entries{barrier.RootKeyPath: {2}, barrier.KeyringPath: {1}, barrier.SealKeyCopyPath: {1}}
	db := create(t, torn)
	path := db.Path()
	g.Expect(db.Close()).To(Succeed())

	earlier := barrier.Entries{barrier.RootKeyPath: {2}, barrier.KeyringPath: {0}}
	g.Expect(Apply(path, barrier.Repair{Before: earlier, RootKey: []byte{1}})).NotTo(Succeed())
	g.Expect(Read(path)).To(Equal(torn))

	g.Expect(Apply(path, barrier.Repair{Before: torn, RootKey: []byte{1}})).To(Succeed())
	g.Expect(Read(path)).To(Equal(barrier.Entries{barrier.RootKeyPath: {1}, barrier.KeyringPath: {1}}))
}
