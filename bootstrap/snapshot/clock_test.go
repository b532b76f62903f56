package snapshot

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// add stores a valid snapshot with the given time in its name.
func (b *bench) add(at time.Time, index uint64) string {
	b.t.Helper()
	name := Name(at, index, ours)
	if err := b.store.Put(b.t.Context(), name, bytes.NewReader(pack(valid(10)))); err != nil {
		b.t.Fatal(err)
	}
	return name
}

// Another node's clock was a day ahead, or this one's is a day behind.
func TestSnapshotFromTheFuture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		future := b.add(time.Now().Add(24*time.Hour), 7)
		b.taker.Role(true)
		b.run(func() {
			time.Sleep(time.Hour)
			synctest.Wait()
			if b.vault.count() == 0 {
				t.Error("no snapshot was taken within an hour")
			}
			if name, err := latest(t.Context(), b.store); err != nil || name == future {
				t.Errorf("the latest is %s (error %v), want one that is dated today", name, err)
			}
			// It is the first to go.
			time.Sleep(4 * time.Hour)
			synctest.Wait()
			if names := strings.Join(b.names(), " "); strings.Contains(names, future) {
				t.Errorf("there are %s, want %s gone after three others", names, future)
			}
		})
	})
}

// clocked is a store whose server's clock is ahead of this node's.
type clocked struct {
	objectstore.Store
	ahead   time.Duration
	created map[string]time.Time
}

func (c *clocked) Now() time.Time { return time.Now().Add(c.ahead) }

func (c *clocked) Put(ctx context.Context, name string, r io.Reader) error {
	err := c.Store.Put(ctx, name, r)
	c.created[name] = c.Now()
	return err
}

func (c *clocked) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	all, err := c.Store.List(ctx, prefix)
	for i := range all {
		all[i].Created = c.created[all[i].Name]
	}
	return all, err
}

// The store's clock corrects this node's, in the schedule and in the names.
func TestWrongClockOfThisNode(t *testing.T) {
	for _, ahead := range []time.Duration{40 * time.Minute, -40 * time.Minute, 48 * time.Hour, -48 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, 3)
			store := &clocked{Store: b.store, ahead: ahead, created: map[string]time.Time{}}
			b.taker.Store = store
			// Another pod, whose clock is right, took one just now.
			if err := store.Put(t.Context(), Name(store.Now(), 7, ours), bytes.NewReader(pack(valid(10)))); err != nil {
				t.Fatal(err)
			}
			b.taker.Role(true)
			b.run(func() {
				time.Sleep(59 * time.Minute)
				synctest.Wait()
				if n := b.vault.count(); n != 0 {
					t.Errorf("the server is ahead by %s: %d snapshots before one was due", ahead, n)
				}
				time.Sleep(8 * time.Minute)
				synctest.Wait()
				if n := b.vault.count(); n != 1 {
					t.Errorf("the server is ahead by %s: %d snapshots when one was due", ahead, n)
				}
			})
			if at := b.last().Last.At; store.Now().Sub(at) > 10*time.Minute || at.After(store.Now()) {
				t.Errorf("the server is ahead by %s: the snapshot is dated %s, want the server's time, %s", ahead, at, store.Now())
			}
		})
	}
}

// The store's creation time overrides a later time in the name.
func TestNamedAheadOfTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		store := &clocked{Store: b.store, created: map[string]time.Time{}}
		wrong, right := Name(time.Now().Add(24*time.Hour), 7, ours), Name(time.Now().Add(time.Hour), 8, ours)
		for _, name := range []string{wrong, right} {
			if err := store.Put(t.Context(), name, strings.NewReader("x")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
		}
		if name, err := latest(t.Context(), store); err != nil || name != right {
			t.Errorf("the latest is %s (error %v), want %s, which was stored last", name, err, right)
		}
	})
}

// The next process receives times from before the clock change.
func TestClockChangeDuringReexec(t *testing.T) {
	for _, failures := range []int{0, 3} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, 3)
			b.add(time.Now().Add(-30*time.Minute), 7)
			ahead := time.Now().Add(24 * time.Hour)
			b.taker.Resume(Progress{Failures: failures, Next: ahead, Due: ahead})
			b.run(func() {
				time.Sleep(47 * time.Minute)
				synctest.Wait()
			})
			if n := b.vault.count(); n != 1 {
				t.Errorf("after %d failures: %d snapshots in 47 minutes, want the one that was due after 30 to 36", failures, n)
			}
		})
	}
}

// If the store is unreachable, times from before a clock change must not hide that snapshots are overdue.
func TestLateWithoutAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		away, err := objectstore.Open(objectstore.Options{URL: "file://" + t.TempDir() + "/away"})
		if err != nil {
			t.Fatal(err)
		}
		b.taker.Store = away
		start := time.Now()
		b.taker.Resume(Progress{Failures: 1, Next: start.Add(24 * time.Hour), Due: start.Add(24 * time.Hour)})
		b.run(func() {
			time.Sleep(time.Hour)
			synctest.Wait()
		})
		if r := b.last(); r.Error == "" || r.Due.After(start.Add(lastRetry)) {
			t.Errorf("report %+v, want a snapshot that has been due since about %s", r, start)
		}
	})
}

// latest returns the name of the newest snapshot of any cluster, or ErrNone.
func latest(ctx context.Context, store objectstore.Store) (string, error) {
	all, err := List(ctx, store, "")
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", fmt.Errorf("finding the newest snapshot in %s: %w", store.URL(""), ErrNone)
	}
	return all[len(all)-1].Name, nil
}
