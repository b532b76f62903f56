package snapshot

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Alerts depend on the store's status.
func TestStoreStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 3)
		var seen []Stored
		b.taker.Stored = func(s Stored) { seen = append(seen, s) }
		b.taker.DrillEvery = 24
		b.add(time.Now().Add(24*time.Hour), 7)
		oldest := time.Now().Add(-30 * time.Minute)
		b.add(oldest, 7)
		b.taker.Role(true)
		var drill Drill
		b.run(func() {
			synctest.Wait()
			if s := seen[len(seen)-1]; s.Future != 1 || s.Drill.Snapshot != "" || !s.DrillDue.Equal(oldest) {
				t.Errorf("before the first drill the status is %+v, want one dated in the future, and a drill due since %s", s, oldest)
			}
			drill = Drill{Snapshot: Name(oldest, 7, ours), At: time.Now(), Seconds: 4, Error: "foreign shares"}
			if err := drill.Write(t.Context(), b.store); err != nil {
				t.Fatal(err)
			}
			time.Sleep(statusInterval)
			synctest.Wait()
		})
		if s := seen[len(seen)-1]; s.Drill.Error != drill.Error || s.Drill.Seconds != 4 || !s.DrillDue.Equal(drill.At.Add(24*time.Hour)) {
			t.Errorf("after a drill the status is %+v, want %+v and another one a day later", s, drill)
		}
	})
}

// The last snapshot that restored is kept, because the later ones may be unusable.
func TestLastRestoredSnapshotIsKept(t *testing.T) {
	b := newBench(t, 1)
	proven := b.add(time.Unix(1e9, 0), 1)
	other := b.add(time.Unix(1e9+60, 0), 2)
	if err := (Drill{Snapshot: other, Error: "foreign shares", Restored: proven}).Write(t.Context(), b.store); err != nil {
		t.Fatal(err)
	}
	done, err := b.taker.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := b.names(); !slices.Contains(got, proven) || !slices.Contains(got, done.Name) || slices.Contains(got, other) {
		t.Errorf("%q remain, want %s, which restored, and the new one", got, proven)
	}
}

func TestDrillErrors(t *testing.T) {
	b := newBench(t, 1)
	if d, err := ReadDrill(t.Context(), b.store, ours); err != nil || d != (Drill{}) {
		t.Errorf("before the first drill: %+v, error %v", d, err)
	}
	if err := (Drill{Snapshot: "backup.snap"}).Write(t.Context(), b.store); err == nil {
		t.Error("the outcome for a file that is not a snapshot was stored")
	}
	if err := b.store.Put(t.Context(), drillName(ours), strings.NewReader("{")); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadDrill(t.Context(), b.store, ours); err == nil || !strings.Contains(err.Error(), b.store.URL(drillName(ours))) {
		t.Errorf("error %v, want one that reports where the damaged file is", err)
	}
}

// Two Vault clusters may share a store.
func TestNewestOfEachCluster(t *testing.T) {
	b := newBench(t, 1)
	if _, err := Newest(t.Context(), b.store); err == nil {
		t.Error("there is a newest of none")
	}
	b.add(time.Unix(1e9, 0), 1)
	mine := b.add(time.Unix(1e9+60, 0), 2)
	theirs := Name(time.Unix(1e9+90, 0), 1, "ffffffff-0000-4000-8000-000000000000")
	if err := b.store.Put(t.Context(), theirs, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	found, err := Newest(t.Context(), b.store)
	if err != nil || len(found) != 2 || found[0].Name != theirs || found[1].Name != mine || found[1].Cluster != short(ours) {
		t.Errorf("found %+v (error %v), want %s and %s", found, err, theirs, mine)
	}
}
