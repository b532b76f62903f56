package run

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestSlowdownIsFoundAfterTheEarlierRunsAreDeleted(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01")...)
	night := func(artifacts string, ms float64, args ...string) *report.Report {
		t.Helper()
		o, err := flags(t, append([]string{"-profile", "certify", "-keep", "1"}, args...)...)
		if err != nil {
			t.Fatal(err)
		}
		o.Artifacts, o.Out = artifacts, io.Discard
		s, err := openRun(o, Clients{})
		if err != nil {
			t.Fatal(err)
		}
		s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: report.Must, Status: report.Passed})
		for range 3 {
			s.results.injected = append(s.results.injected, report.Fault{Check: "ACT-01", Kind: "kill", Witness: "exit code 137", OutageMS: ms})
		}
		if _, err := s.finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		r, err := report.Load(s.recorder.dir)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	dir := t.TempDir()
	for range 7 {
		night(dir, 2000)
	}
	if r := night(dir, 3000); r.Verdict != report.Certified || len(r.Slowdowns()) != 1 {
		t.Errorf("got %s with the slowdowns %v, want a warning", r.Verdict, r.Slowdowns())
	}
	page, err := os.ReadFile(filepath.Join(dir, report.HistoryFile))
	if err != nil || !strings.Contains(string(page), "Latest of 1 run") || !strings.Contains(string(page), "up from 2 s") {
		t.Errorf("the history page lacks the only kept run or its slowdown (%v)", err)
	}
	if r := night(t.TempDir(), 3000, "-baseline", filepath.Join(dir, "latest")); len(r.Slowdowns()) != 1 {
		t.Errorf("got the slowdowns %v, want one from the baseline's trend", r.Slowdowns())
	}
	if r := night(dir, 3000, "-fail-on-slowdown"); r.Verdict != report.NotCertified {
		t.Errorf("with -fail-on-slowdown, got %s", r.Verdict)
	}
	if r := night(dir, 3000, "-fail-on-slowdown", "-trend-since", "9999-01-01"); r.Verdict != report.Certified {
		t.Errorf("with -trend-since, got %s: %v", r.Verdict, r.Reasons)
	}
}

func TestTrendSince(t *testing.T) {
	o, err := flags(t, "-trend-since", "2026-11-23")
	if err != nil || !o.TrendSince.Equal(time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("got %s (%v)", o.TrendSince, err)
	}
	_, err = flags(t, "-trend-since", "yesterday")
	if err == nil || !strings.Contains(err.Error(), `invalid --trend-since "yesterday"`) {
		t.Errorf("got the error %v", err)
	}
}
