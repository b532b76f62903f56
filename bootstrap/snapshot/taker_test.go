package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// fakeVault returns the configured snapshot or error.
type fakeVault struct {
	mu       sync.Mutex
	standby  bool
	err      error
	raw      []byte
	requests int
}

func (v *fakeVault) Active(context.Context) (bool, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return !v.standby, nil
}

// ours is the cluster of the fake.
const ours = "0a1b2c3d-0000-4000-8000-000000000000"

func (v *fakeVault) Cluster(context.Context) (string, error) { return ours, nil }

func (v *fakeVault) Snapshot(_ context.Context, token []byte) (io.ReadCloser, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.requests++
	if v.err != nil {
		return nil, v.err
	}
	return io.NopCloser(bytes.NewReader(v.raw)), nil
}

// count returns the number of snapshot requests.
func (v *fakeVault) count() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.requests
}

func (v *fakeVault) set(change func(*fakeVault)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(v)
}

type fixedToken string

func (f fixedToken) Token(context.Context) ([]byte, error) { return []byte(f), nil }

// spoiling corrupts reads while on, and fails the next fail reads.
type spoiling struct {
	objectstore.Store
	on   atomic.Bool
	fail atomic.Int32
}

func (s *spoiling) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.fail.Add(-1) >= 0 {
		return nil, errors.New("the store does not answer")
	}
	if s.on.Load() {
		return io.NopCloser(strings.NewReader("rot")), nil
	}
	return s.Store.Get(ctx, name)
}

// bench is a Taker on a folder.
type bench struct {
	t       *testing.T
	vault   *fakeVault
	store   *spoiling
	taker   *Taker
	log     bytes.Buffer
	mu      sync.Mutex
	reports []Report
}

func newBench(t *testing.T, keep int) *bench {
	t.Helper()
	store, err := objectstore.Open(objectstore.Options{URL: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{t: t, vault: &fakeVault{raw: pack(valid(1000))}, store: &spoiling{Store: store}}
	b.taker = New(Options{Source: b.vault, Tokens: fixedToken("hvs.snapshot"), Store: b.store, Every: time.Hour, Keep: keep,
		Report: b.report, Log: slog.New(slog.NewJSONHandler(&b.log, nil))})
	return b
}

func (b *bench) names() (out []string) {
	b.t.Helper()
	all, err := b.store.List(b.t.Context(), "")
	if err != nil {
		b.t.Fatal(err)
	}
	for _, o := range all {
		out = append(out, o.Name)
	}
	return out
}

// run runs the Taker until with returns.
func (b *bench) run(with func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { b.taker.Run(ctx) })
	with()
	cancel()
	wg.Wait()
}

func (b *bench) report(r Report) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reports = append(b.reports, r)
}

func (b *bench) last() Report {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.reports) == 0 {
		b.t.Fatal("nothing was reported")
	}
	return b.reports[len(b.reports)-1]
}

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		start := time.Now()
		b.run(func() {
			time.Sleep(24 * time.Hour)
			synctest.Wait()
			if b.vault.count() != 0 {
				t.Error("a snapshot was taken on a standby")
			}
			b.taker.Role(true)
			synctest.Wait()
			if b.vault.count() != 1 {
				t.Errorf("%d snapshots at once on becoming active with none there; want 1", b.vault.count())
			}
			time.Sleep(10 * time.Hour)
			synctest.Wait()
			if n := b.vault.count(); n < 10 || n > 11 {
				t.Errorf("%d snapshots in 10 hours", n)
			}
			if got := b.names(); len(got) != 3 {
				t.Errorf("kept are %q, want 3", got)
			}
			r := b.last()
			if r.Error != "" || r.Last.Index != 39 || r.Last.Size != int64(len(b.vault.raw)) || r.Last.At.Before(start) || r.Next.Before(r.Last.At.Add(time.Hour)) {
				t.Errorf("report %+v", r)
			}
			b.taker.Role(false)
			before := b.vault.count()
			time.Sleep(10 * time.Hour)
			synctest.Wait()
			if b.vault.count() != before {
				t.Error("it went on after the role was lost")
			}
		})
		if strings.Contains(b.log.String(), "hvs.") {
			t.Error("the log holds the token")
		}
	})
}

// Another pod took a snapshot half an hour ago.
func TestScheduleFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.add(time.Now().Add(-30*time.Minute), 7)
		b.taker.Role(true)
		b.run(func() {
			time.Sleep(29 * time.Minute)
			synctest.Wait()
			if b.vault.count() != 0 {
				t.Error("one was taken before it was due")
			}
			time.Sleep(8 * time.Minute)
			synctest.Wait()
			if b.vault.count() != 1 {
				t.Errorf("%d were taken when one was due", b.vault.count())
			}
		})
	})
}

// Another cluster's snapshot neither delays ours nor is deleted.
func TestAnotherClusterInTheSameStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 1)
		theirs := Name(time.Now().Add(-time.Minute), 7, "ffffffff-0000-4000-8000-000000000000")
		if err := b.store.Put(t.Context(), theirs, strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
		b.taker.Role(true)
		b.run(func() { synctest.Wait() })
		if names := b.names(); b.vault.count() != 1 || len(names) != 2 || !slices.Contains(names, theirs) {
			t.Errorf("%d were taken, want one at once; %q remain, want %s among them", b.vault.count(), names, theirs)
		}
	})
}

// The Taker reports a failure, retries with backoff, and recovers.
func TestFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.vault.err = errors.New("Vault is busy")
		b.taker.Role(true)
		b.run(func() {
			time.Sleep(time.Hour)
			synctest.Wait()
			if n := b.vault.count(); n < 6 || n > 20 {
				t.Errorf("%d attempts in an hour of failures", n)
			}
			if r := b.last(); !strings.Contains(r.Error, "Vault is busy") || r.Last.Name != "" || r.Next.IsZero() {
				t.Errorf("report %+v", r)
			}
			b.vault.set(func(v *fakeVault) { v.err = nil })
			time.Sleep(lastRetry)
			synctest.Wait()
			if r := b.last(); r.Error != "" || r.Last.Name == "" {
				t.Errorf("report %+v after it works again", r)
			}
		})
	})
}

// The process re-executes itself seconds after using the token, which must not reset the backoff.
func TestBackoffSurvivesReexec(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.vault.err = errors.New("the bucket is away")
		b.taker.Role(true)
		start := time.Now()
		for time.Since(start) < time.Hour {
			b.run(func() {
				time.Sleep(5 * time.Second)
				synctest.Wait()
			})
			past := b.taker.Progress()
			if since := past.Due.Sub(start); since < 0 || since > time.Second {
				t.Fatalf("due since %s after the first attempt; want a failure to change nothing", since)
			}
			b.taker = New(b.taker.Options)
			b.taker.Resume(past)
		}
		if n := b.vault.count(); n < 6 || n > 20 {
			t.Errorf("%d attempts in an hour of failures, in lives of 5 s", n)
		}
		b.vault.set(func(v *fakeVault) { v.err = nil })
		b.run(func() {
			time.Sleep(lastRetry)
			synctest.Wait()
		})
		if r := b.last(); r.Error != "" || r.Last.Name == "" || !r.Due.After(time.Now()) {
			t.Errorf("report %+v after it works again", r)
		}
	})
}

// The pod became a standby while the process re-executed itself.
func TestResumedProgressIsDroppedOnStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		b.taker.Resume(Progress{Failures: 2, Next: time.Now().Add(time.Minute), Due: time.Now()})
		b.run(func() {
			b.taker.Role(false)
			time.Sleep(time.Hour)
			synctest.Wait()
		})
		if n := b.vault.count(); n != 0 || b.taker.Progress() != (Progress{}) {
			t.Errorf("%d attempts on a standby, progress %+v", n, b.taker.Progress())
		}
	})
}

// No old snapshot is deleted before the new one is verified.
func TestOldSnapshotsSurviveAFailure(t *testing.T) {
	old := []string{Name(time.Unix(1e9, 0), 1, ours), Name(time.Unix(2e9, 0), 2, ours)}
	for name, corrupt := range map[string]func(*bench){
		"torn":          func(b *bench) { b.vault.raw = b.vault.raw[:len(b.vault.raw)-30] },
		"no snapshot":   func(b *bench) { b.vault.raw = []byte("oops") },
		"Vault gave up": func(b *bench) { b.vault.raw = pack(valid(10)[:3]) },
		"rots in store": func(b *bench) { b.store.on.Store(true) },
		"not active":    func(b *bench) { b.vault.standby = true },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, 1)
			for _, o := range old {
				if err := b.store.Put(t.Context(), o, strings.NewReader("x")); err != nil {
					t.Fatal(err)
				}
			}
			corrupt(b)
			if done, err := b.taker.Take(t.Context()); err == nil || done.Name != "" {
				t.Errorf("%+v, error %v; want a failure", done, err)
			} else {
				t.Log(err)
			}
			got := b.names()
			for _, o := range old {
				if !slices.Contains(got, o) {
					t.Errorf("%s was deleted; %q remain", o, got)
				}
			}
			if len(got) != len(old) {
				t.Errorf("a bad snapshot is in the store: %q", got)
			}
		})
	}
}

// crammed is a store with room for so many snapshots.
type crammed struct {
	objectstore.Store
	room int
}

func (c *crammed) Put(ctx context.Context, name string, r io.Reader) error {
	all, err := c.List(ctx, prefix)
	if err != nil {
		return err
	}
	if len(all) < c.room {
		return c.Store.Put(ctx, name, r)
	}
	return fmt.Errorf("writing %s: %w", name, &os.PathError{Op: "write", Path: name, Err: syscall.ENOSPC})
}

// On a full volume, pruning comes first. Otherwise lowering Keep would have no effect.
func TestNoRoom(t *testing.T) {
	for name, tt := range map[string]struct {
		keep    int
		corrupt func(*bench)
		left    int    // of the four that were there
		want    string // in the error; empty if one is taken
	}{
		"fewer are to be kept":          {keep: 2, left: 1},
		"all are to be kept":            {keep: 4, left: 4, want: "SNAPSHOT_KEEP"},
		"the newest does not read back": {keep: 1, corrupt: func(b *bench) { b.store.on.Store(true) }, left: 4, want: "older snapshots are kept"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, tt.keep)
			var old []string
			for i := range 4 {
				old = append(old, b.add(time.Now().Add(time.Duration(i-5)*time.Hour), uint64(i)))
			}
			b.taker.Store = &crammed{Store: b.store, room: 4}
			if tt.corrupt != nil {
				tt.corrupt(b)
			}
			done, err := b.taker.Take(t.Context())
			if (err == nil) != (tt.want == "") || err != nil && (!strings.Contains(err.Error(), tt.want) || !errors.Is(err, syscall.ENOSPC)) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
			left := slices.DeleteFunc(b.names(), func(name string) bool { return name == done.Name })
			if !slices.Equal(left, old[4-tt.left:]) {
				t.Errorf("of the old ones %q are left, want the newest %d", left, tt.left)
			}
		})
	}
}

func TestPruneIgnoresOtherObjects(t *testing.T) {
	b := newBench(t, 1)
	foreign := []string{"vault-backup.snap", "vault-20260102T030405Z-x.snap", "vault-2026-7-x.snap", "vault-20260102T030405Z-7.snap", "notes",
		Name(time.Unix(1e9, 0), 1, "ffffffff-0000-4000-8000-000000000000")}
	for _, name := range append(foreign, Name(time.Unix(1e9, 0), 1, ours)) {
		if err := b.store.Put(t.Context(), name, strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
	}
	done, err := b.taker.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := append(slices.Clone(foreign), done.Name)
	slices.Sort(want)
	if got := b.names(); !slices.Equal(got, want) {
		t.Errorf("%q remain, want %q", got, want)
	}
	if name, err := latest(t.Context(), b.store); err != nil || name != done.Name {
		t.Errorf("the newest is %q, error %v", name, err)
	}
}
