package run

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

// leave creates the directory of an earlier run with these files, and returns its ID.
func leave(t *testing.T, artifacts string, begun time.Time, files ...string) string {
	t.Helper()
	id := experiment.NewID(begun)
	if err := os.MkdirAll(filepath.Join(artifacts, id), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		write(t, filepath.Join(artifacts, id, name), "")
	}
	return id
}

func TestOldRunsAreDropped(t *testing.T) {
	now := time.Date(2026, 5, 30, 1, 30, 0, 0, time.UTC)
	night := func(n int) time.Time { return now.AddDate(0, 0, n) }
	dir := t.TempDir()
	compared := leave(t, dir, night(-9), conformance.TimelineFile, report.JSONFile)
	leave(t, dir, night(-8), conformance.TimelineFile, report.JSONFile)
	undone := leave(t, dir, night(-7), conformance.TimelineFile, report.JSONFile)
	leave(t, dir, night(-6), conformance.TimelineFile) // a run that was killed
	alive := leave(t, dir, now.Add(-time.Hour), conformance.TimelineFile)
	foreign := leave(t, dir, night(-9), "notes.txt")
	latest := leave(t, dir, now.Add(-time.Minute), conformance.TimelineFile, report.JSONFile)
	if err := os.MkdirAll(filepath.Join(dir, "mine", conformance.TimelineFile), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(latest, filepath.Join(dir, "latest")); err != nil {
		t.Fatal(err)
	}
	journal, err := fault.OpenJournal(filepath.Join(dir, undone, fault.JournalFile), undone)
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	if err := journal.Begin(fault.Ref{Kind: fault.KindCordon, Name: "n"}); err != nil {
		t.Fatal(err)
	}

	s := given{opts: conformance.Options{Artifacts: dir}, started: now, baseline: &report.Report{RunID: compared}}.runner()
	for _, c := range []struct {
		keep int
		want []string
	}{{0, names(t, dir)}, {2, []string{compared, undone, alive, foreign, latest, "mine", "latest"}}} {
		s.plan.opts.Keep = c.keep
		s.archive.dropOld(experiment.NewID(now))
		slices.Sort(c.want)
		if got := names(t, dir); !slices.Equal(got, c.want) {
			t.Errorf("-keep %d leaves %v, want %v", c.keep, got, c.want)
		}
	}
}

func names(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestKeep(t *testing.T) {
	if o, err := flags(t, "-keep", "14"); err != nil || o.Keep != 14 {
		t.Errorf("-keep 14 is %d (%v)", o.Keep, err)
	}
	for _, wrong := range []string{"-1", "all"} {
		if _, err := flags(t, "-keep", wrong); err == nil || !strings.Contains(err.Error(), `invalid --keep "`+wrong+`"`) {
			t.Errorf("-keep %s: %v", wrong, err)
		}
	}
}
