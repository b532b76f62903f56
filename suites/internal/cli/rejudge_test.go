package cli

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// storedRun writes a run in which a key was written a hundred times and read after
// each write, the last time with the given version.
func storedRun(t *testing.T, lastRead int) string {
	t.Helper()
	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, timeline.File))
	if err != nil {
		t.Fatal(err)
	}
	log := timeline.New(file)
	var ops []history.Op
	value := func(version int) string { return strings.Repeat("v", version) }
	for version := 1; version <= 100; version++ {
		at := time.Unix(int64(version), 0)
		read := version
		if version == 100 {
			read = lastRead
		}
		ops = append(ops,
			history.Op{Kind: history.Write, Key: "k", Value: value(version), CAS: version - 1, Version: version, Outcome: history.OK,
				Call: at.UnixNano(), Return: at.UnixNano() + 1e6, Pod: "vault-0"},
			history.Op{Kind: history.Read, Key: "k", Value: value(read), Version: read, Outcome: history.OK,
				Call: at.UnixNano() + 2e6, Return: at.UnixNano() + 3e6, Pod: "vault-0"})
		log.Append(timeline.Event{At: at, Kind: timeline.Operation, Subject: "write", Value: "vault-0", OK: true})
	}
	final := history.Final{Rate: 1, Registers: map[string]history.State{"k": {Version: 100, Value: value(100)}}}
	for _, err := range []error{log.Close(), history.Save(filepath.Join(dir, history.File), ops), history.SaveFinal(filepath.Join(dir, history.FinalFile), final)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRejudge(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	good, stale, unfinished := storedRun(t, 100), storedRun(t, 99), storedRun(t, 100)
	if err := os.Remove(filepath.Join(unfinished, history.FinalFile)); err != nil {
		t.Fatal(err)
	}
	failed, passed := storedRun(t, 100), storedRun(t, 100)
	for dir, status := range map[string]report.Status{failed: report.Failed, passed: report.Passed} {
		r := &report.Report{Checks: []report.Check{{ID: "RES-01", Level: report.Must, Status: status, Reason: "it took 12 s"}}}
		report.Judge(r, nil)
		if err := report.Write(dir, r, nil); err != nil {
			t.Fatal(err)
		}
	}
	const runVerdictNote = "The run itself was"
	for name, c := range map[string]struct {
		args               []string
		code               int
		printed, wantError string
	}{
		"a good run":        {[]string{"rejudge", good}, 0, "verdict: certified\n", ""},
		"a run that failed": {[]string{"rejudge", failed}, 0, runVerdictNote + " not-certified: see " + filepath.Join(failed, report.HTMLFile), ""},
		"one that passed":   {[]string{"rejudge", passed}, 0, "verdict: certified\n", ""},
		"a stale read":      {[]string{"rejudge", stale}, 1, "returned version 99, although vault-0 had completed a write with version 100", "is not-certified"},
		"an early end":      {[]string{"rejudge", unfinished}, 2, "not verified: the final state of the keys was not read", "is inconclusive"},
		"no run there":      {[]string{"rejudge", t.TempDir()}, 2, "", "does not contain history.ndjson"},
		"no run given":      {[]string{"rejudge"}, 2, "", "vaultproof rejudge artifacts/latest"},
		"two runs given":    {[]string{"rejudge", good, stale}, 2, "", "vaultproof rejudge artifacts/latest"},
		"another command":   {[]string{"up", good}, 2, "", "up accepts only flags"},
	} {
		var out, log bytes.Buffer
		err := Run(t.Context(), c.args, &out, &log)
		if ExitCode(err) != c.code || c.wantError != "" && !strings.Contains(err.Error(), c.wantError) || !strings.Contains(out.String(), c.printed) {
			t.Errorf("%s: exit code %d, %v; want %d with %q and %q in:\n%s", name, ExitCode(err), err, c.code, c.wantError, c.printed, out.String())
		}
		if strings.Contains(out.String(), runVerdictNote) != strings.HasPrefix(c.printed, runVerdictNote) {
			t.Errorf("%s: wrong note about the run's own verdict:\n%s", name, out.String())
		}
	}
	if _, err := os.Stat(filepath.Join(stale, history.PictureFile)); err != nil {
		t.Errorf("the violation was not drawn: %v", err)
	}
}

func TestRejudgeEvaluatesEveryPromise(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const sealed = `{"at":"1970-01-01T00:00:01Z","kind":"bound","subject":"sealed","value":"20s"}
{"at":"1970-01-01T00:00:10Z","kind":"seal","subject":"vault-1","value":"sealed"}
`
	accepted := &report.Report{
		Accepted: []report.Acceptance{{Check: "REH-06", Cause: "stays-sealed", Until: "2999-01-01"}},
		Promises: []report.Promise{{Name: report.Reunseal, Status: report.Violated, Violations: []report.Violation{
			{Check: "REH-06", Cause: "stays-sealed"},
		}}},
	}
	for name, c := range map[string]struct {
		change func(dir string) error
		code   int
	}{
		"violated":   {func(string) error { return nil }, 1},
		"no history": {func(dir string) error { return os.Remove(filepath.Join(dir, history.File)) }, 1},
		"accepted":   {func(dir string) error { report.Judge(accepted, nil); return report.Write(dir, accepted, nil) }, 0},
	} {
		dir := storedRun(t, 100)
		path := filepath.Join(dir, timeline.File)
		stored, err := os.ReadFile(path)
		if err := errors.Join(err, os.WriteFile(path, append(stored, sealed...), 0o600), c.change(dir)); err != nil {
			t.Fatal(err)
		}
		out, _, err := execute(t, "rejudge", dir)
		if ExitCode(err) != c.code {
			t.Errorf("%s: exit code %d (%v), want %d", name, ExitCode(err), err, c.code)
		}
		if !strings.Contains(out, "re-unseal  violated: pod vault-1 stayed sealed, for 1m30s") {
			t.Errorf("%s: the output lacks the violation:\n%s", name, out)
		}
	}
}

func TestRejudgeDamagedRun(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	countInFinal := func(dir string) error {
		final, err := history.LoadFinal(filepath.Join(dir, history.FinalFile))
		final.Operations = 200
		return errors.Join(err, history.SaveFinal(filepath.Join(dir, history.FinalFile), final))
	}
	countInReport := func(dir string) error {
		r := &report.Report{Checks: []report.Check{{ID: "RES-10", Level: report.Must, Status: report.Passed, Measurements: map[string]float64{"operations_total": 200}}}}
		report.Judge(r, nil)
		return report.Write(dir, r, nil)
	}
	emptyReport := func(dir string) error { return os.WriteFile(filepath.Join(dir, report.JSONFile), nil, 0o600) }
	for name, c := range map[string]struct {
		prepare     func(dir string) error
		lines, code int
		want        string
	}{
		"complete":                  {countInFinal, 200, 0, "verdict: certified"},
		"truncated":                 {countInFinal, 197, 2, "contains 197 of 200 operations"},
		"an older run, complete":    {countInReport, 200, 0, "verdict: certified"},
		"an older run, truncated":   {countInReport, 197, 2, "contains 197 of 200 operations"},
		"empty, and without counts": {emptyReport, 0, 2, "history.ndjson is empty"},
		"an unreadable report":      {emptyReport, 200, 0, "its report cannot be read"},
	} {
		dir := storedRun(t, 100)
		lines := strings.SplitAfter(string(readFile(t, dir, history.File)), "\n")
		if err := errors.Join(c.prepare(dir), os.WriteFile(filepath.Join(dir, history.File), []byte(strings.Join(lines[:c.lines], "")), 0o600)); err != nil {
			t.Fatal(err)
		}
		out, _, err := execute(t, "rejudge", dir, "-v")
		if ExitCode(err) != c.code || !strings.Contains(fmt.Sprint(out, err), c.want) {
			t.Errorf("%s: exit code %d (%v), want %d with %q:\n%s", name, ExitCode(err), err, c.code, c.want, out)
		}
	}
}
