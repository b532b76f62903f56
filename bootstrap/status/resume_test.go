package status

import (
	"strings"
	"testing"
	"time"
)

// A resumed board keeps the start time of its state and the last snapshot.
func TestResume(t *testing.T) {
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	first := NewBoard("vault-0")
	first.now = func() time.Time { return began }
	first.Set(Status{State: "serving", Role: "active"}, false)
	first.SetSnapshot(Snapshot{Name: "vault-x.snap", At: began, SizeBytes: 7})
	past := first.Past()

	later := began.Add(time.Hour)
	for state, want := range map[string]time.Time{"serving": began, "keys-stored": later} {
		second := NewBoard("vault-0")
		second.now = func() time.Time { return later }
		second.Resume(past)
		second.Set(Status{State: state, Role: "active"}, false)
		s := second.get()
		if !s.Since.Equal(want) {
			t.Errorf("%s since %s, want %s", state, s.Since, want)
		}
		if s.Snapshot == nil || s.Snapshot.Name != "vault-x.snap" {
			t.Errorf("%s: the last snapshot is %+v", state, s.Snapshot)
		}
		if _, body := get(t, second, "/metrics"); !strings.Contains(body, "vaultproof_snapshot_size_bytes 7") {
			t.Errorf("%s: the last snapshot is no longer in the metrics", state)
		}
		// The resumed start time applies only to the first Set.
		second.now = func() time.Time { return later.Add(time.Hour) }
		second.Set(Status{State: "blocked"}, false)
		second.Set(Status{State: "serving"}, false)
		if s := second.get(); !s.Since.Equal(later.Add(time.Hour)) {
			t.Errorf("back in the state since %s, want %s", s.Since, later.Add(time.Hour))
		}
	}
}

// A sidecar may re-execute itself seconds after repairing a label, before the next scrape.
func TestCountersSurviveReexec(t *testing.T) {
	board := NewBoard("vault-0")
	for range 2 {
		board.LabelRepaired("vault-1")
		board.LabelFailed("conflict")
		board.CustodyFailed("denied")
		board.SetSnapshot(Snapshot{LastError: "no bucket"})
		past := board.Past()
		past.Counts["unheard_of_total"] = map[string]int{"": 1}
		board = NewBoard("vault-0")
		board.Resume(past)
	}
	_, body := get(t, board, "/metrics")
	for _, want := range []string{`label_repairs_total{pod="vault-1"} 2`, `label_errors_total{kind="conflict"} 2`, `custody_errors_total{kind="denied"} 2`, `snapshot_failures_total 2`} {
		if !strings.Contains(body, "vaultproof_"+want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	if s := board.get(); s.Labels == nil || s.Labels.Repaired["vault-1"] != 2 {
		t.Errorf("the status has labels %+v, want two repairs", s.Labels)
	}
}
