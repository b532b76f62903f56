package snapshot

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A snapshot that fails verification is retaken without waiting for the next interval.
func TestCorruptSnapshotIsRetaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.store.on.Store(true)
		b.taker.Role(true)
		b.run(func() {
			synctest.Wait()
			if r := b.last(); !strings.Contains(r.Error, "not a gzip file") || len(b.names()) != 0 {
				t.Errorf("report %+v and %q in the store, want the reason, and nothing left", r, b.names())
			}
			b.store.on.Store(false)
			time.Sleep(2 * firstRetry)
			synctest.Wait()
			if r := b.last(); r.Error != "" || b.vault.count() != 2 || len(b.names()) != 1 {
				t.Errorf("report %+v after %d attempts, %q in the store", r, b.vault.count(), b.names())
			}
		})
	})
}

// The snapshot was stored, but the store did not respond to the read.
func TestReadBackLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.store.fail.Store(2)
		b.taker.Role(true)
		b.run(func() {
			time.Sleep(10 * time.Minute)
			synctest.Wait()
		})
		names := b.names()
		if r := b.last(); r.Error != "" || b.vault.count() != 1 || len(names) != 1 || r.Last.Name != names[0] || !r.Due.After(time.Now()) {
			t.Errorf("report %+v after %d snapshots, want one that was read back in the end", r, b.vault.count())
		}
	})
}

// Another pod stopped before it verified its snapshot.
func TestNewestOfAnotherPod(t *testing.T) {
	for content, want := range map[string]int{"whole": 0, "torn": 1} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, 1)
			name, raw := Name(time.Now().Add(-time.Minute), 7, ours), string(pack(valid(100)))
			if content == "torn" {
				raw = raw[:len(raw)/2]
			}
			if err := b.store.Put(t.Context(), name, strings.NewReader(raw)); err != nil {
				t.Fatal(err)
			}
			b.taker.Role(true)
			b.run(func() {
				time.Sleep(30 * time.Minute)
				synctest.Wait()
			})
			if b.vault.count() != want {
				t.Errorf("%s: %d snapshots within half an hour, want %d", content, b.vault.count(), want)
			}
			reported := slices.ContainsFunc(b.reports, func(r Report) bool { return strings.Contains(r.Error, name) })
			if reported != (want == 1) {
				t.Errorf("%s: the reports are %+v", content, b.reports)
			}
		})
	}
}
