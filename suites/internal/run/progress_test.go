package run

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestProgressOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		reads, alone := checkOf("ACT-01", conformance.ReadOnly, nil), checkOf("BOOT-01", conformance.Disturbs, nil)
		chaos := registered{Check: good(), Kind: conformance.Chaos}
		chaos.Check.ID = "RES-01"
		p := watch(&out, []registered{reads, alone, chaos}, map[string]time.Duration{"ACT-01": 16 * time.Second, "RES-01": 3 * time.Minute},
			progressOptions{target: report.Target{Cluster: "staging", Namespace: "vault"}})
		p.begin(reads)
		p.begin(alone)
		time.Sleep(4 * time.Second)
		if got, want := p.state(time.Now()), "  … ACT-01, BOOT-01   0 of 3, about 3 min left"; !strings.Contains(got, "0 of 3, about 3 min left") || len(got) != len(want) {
			t.Errorf("the status line is %q, want %q", got, want)
		}
		p.end(report.Check{ID: "ACT-01", Status: report.Passed, Seconds: 4})
		p.end(report.Check{ID: "BOOT-01", Status: report.Failed, Seconds: 4, Reason: "two pods hold keys"})
		p.begin(chaos)
		time.Sleep(170 * time.Second)
		if got, want := p.state(time.Now()), "  … RES-01   2 of 3, about 20 s left"; got != want {
			t.Errorf("the status line is %q, want %q", got, want)
		}
		p.fault(report.Fault{ID: "RES-01#1", Kind: "pod-delete", Target: "vault-0", Witness: "gone", Successor: "vault-1", OutageMS: 900})
		p.end(report.Check{ID: "RES-01", Status: report.Failed, Seconds: 4, Reason: "the outage is too long. Set performance_multiplier"})
		p.stop()
		want := `3 checks, about 3 min (namespace vault, cluster staging)
  1 of 2 checks passed so far, failed: BOOT-01; starting fault injection, about 3 min
  … RES-01   2 of 3, about 2 min left
  … RES-01   2 of 3, about 2 min left
  … RES-01   2 of 3, about 60 s left
  → pod-delete         deleted pod vault-0; vault-1 took over; clients waited 900 ms
  ✕ RES-01        4 s  failed: the outage is too long. Set performance_multiplier
`
		if out.String() != want {
			t.Errorf("the output is\n%s, want\n%s", out.String(), want)
		}
	})
}

func TestAnAuditAnnouncesTheChecksThatItsSummaryCounts(t *testing.T) {
	var out bytes.Buffer
	p := watch(&out, []registered{checkOf("ACT-01", conformance.ReadOnly, nil)}, nil, progressOptions{staticOnly: 8})
	defer p.stop()
	if got := out.String() + p.state(time.Now()); !strings.HasPrefix(got, "9 checks, ") || !strings.Contains(got, "0 of 9,") {
		t.Errorf("got %q, want a total of 9", got)
	}
}

func TestOnlyVerboseProgressListsPassedChecks(t *testing.T) {
	for verbose, want := range map[bool]string{false: "", true: "  ✓ ACT-01        4 s  no token except this run's is root\n"} {
		var out bytes.Buffer
		p := watch(&out, []registered{checkOf("ACT-01", conformance.ReadOnly, nil)}, nil, progressOptions{verbose: verbose})
		p.end(report.Check{ID: "ACT-01", Status: report.Passed, Seconds: 4, Title: "no token is root", Verified: "no token except this run's is root"})
		p.stop()
		if _, got, _ := strings.Cut(out.String(), "\n"); got != want {
			t.Errorf("verbose %t: got %q, want %q", verbose, got, want)
		}
	}
}

func TestProgressReportsDiscardedTrialsAndLongWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		check := chaosCheck("RES-01", "resilience", nil)
		p := watch(&out, []registered{check}, map[string]time.Duration{"RES-01": time.Minute}, progressOptions{verbose: true})
		s := given{}.runner()
		s.checker.progress = p
		r := s.checker.newCase(check.Check, nil)
		p.begin(check)
		r.Repeat(errors.New("RES-01#1 was discarded before its injection"))
		r.By("RES-01#1: waiting for the machine's overload to end")
		if got := p.state(time.Now()); strings.Contains(got, "waiting") {
			t.Errorf("the status line %q names a step that has just begun", got)
		}
		time.Sleep(125 * time.Second)
		p.stop()
		for _, want := range []string{
			"  … RES-01#1 was discarded before its injection\n",
			" left; RES-01#1: waiting for the machine's overload to end (45s)\n",
			" more; RES-01#1: waiting for the machine's overload to end (2m0s)\n",
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the output is\n%s\nwant %q in it", &out, want)
			}
		}
	})
}

func TestDurationsComeFromTheLatestRun(t *testing.T) {
	dir := t.TempDir()
	for id, seconds := range map[string]float64{"20260101t000000-aaaa": 5, "20260102t000000-aaaa": 7} {
		r := &report.Report{Schema: report.Schema, RunID: id, Checks: []report.Check{
			{ID: "RES-01", Status: report.Passed, Seconds: seconds}, {ID: "RES-08", Status: report.Skipped, Seconds: 0.1},
		}}
		if err := report.Write(dir+"/"+id, r, nil); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, id, conformance.TimelineFile), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got := durations(dir, map[string]int{"RES-01": 5})["RES-01"]; got != 0 {
		t.Errorf("RES-01 takes %s, want no measured time, because the earlier runs did not make five trials", got)
	}
	checks := []registered{checkOf("RES-01", conformance.ReadOnly, nil), checkOf("RES-08", conformance.ReadOnly, nil)}
	checks[0].Check.Duration, checks[1].Check.Duration = time.Hour, time.Minute
	takes := given{opts: conformance.Options{Artifacts: dir}}.runner().plan.forecast(checks)
	if got := takes["RES-01"]; got != 7*time.Second {
		t.Errorf("RES-01 takes %s, want what it took in the latest run", got)
	}
	if got := takes["RES-08"]; got != time.Minute {
		t.Errorf("RES-08 takes %s, want its declared Duration, because the earlier runs skipped it", got)
	}
}

func TestBlockedFaultsAreNotAnnounced(t *testing.T) {
	var out bytes.Buffer
	chaos := registered{Check: good(), Kind: conformance.Chaos}
	p := watch(&out, []registered{chaos}, nil, progressOptions{})
	p.end(report.Check{ID: "REH-05", Area: rehearsalArea, Status: report.Skipped, BlockedBy: "REH-01"})
	p.begin(chaos)
	p.stop()
	if strings.Contains(out.String(), "starting fault injection") {
		t.Errorf("the output announces faults:\n%s", &out)
	}
}
