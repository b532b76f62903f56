package baseline

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// machine simulates a cluster whose recovery times are random with a long tail. The phases of one recovery are
// sequential, so their times are correlated.
type machine struct {
	random *rand.Rand
	checks int
	// slower multiplies the times of the check with that index.
	slower map[int]float64
}

func (m machine) run(trials int) *report.Report {
	r := &report.Report{
		Schema: report.Schema, RunID: "run", Verdict: report.Certified,
		Checks: []report.Check{{ID: "RES-01", Level: report.Must, Status: report.Passed}},
	}
	for check := range m.checks {
		id := fmt.Sprintf("RES-%02d", check+1)
		stretch := 1.0
		if s, is := m.slower[check]; is {
			stretch = s
		}
		for trial := range trials {
			took := func(ms float64) *float64 {
				return new(ms * stretch * math.Exp(0.35*m.random.NormFloat64()))
			}
			elected := took(1800)
			then := func(ms float64) *float64 { return new(*elected + *took(ms)) }
			f := report.Fault{
				ID: fmt.Sprintf("%s#%d", id, trial+1), Check: id, Kind: "process-kill", Witness: "another uid",
				Phases: report.Phases{Detected: took(40), Elected: elected, Labelled: then(120), Routed: then(200), FirstWrite: then(260), Unsealed: took(5000)},
			}
			f.OutageMS = *f.Phases.FirstWrite - *f.Phases.Detected
			r.Faults = append(r.Faults, f)
		}
	}
	return r
}

func slower(b *report.Baseline) []string {
	var found []string
	for _, t := range b.Times {
		if t.Outcome == report.Slower {
			found = append(found, t.Check+" "+t.What)
		}
	}
	return found
}

// TestNoiseIsNotARegression repeatedly compares runs of the same machine.
func TestNoiseIsNotARegression(t *testing.T) {
	for _, size := range []struct{ then, now, runs int }{{5, 5, 100}, {8, 8, 100}, {20, 5, 100}, {20, 20, 15}, {40, 40, 10}} {
		alarms := 0
		for seed := range size.runs {
			m := machine{random: rand.New(rand.NewPCG(uint64(seed), 9)), checks: 8}
			if b := Compare(m.run(size.now), m.run(size.then)); len(slower(b)) > 0 {
				alarms++
				t.Logf("seed %d: %v", seed, slower(b))
			}
		}
		// The 5% rate applies to a machine that became slower by the full margin.
		if alarms*100 > size.runs {
			t.Errorf("%d and %d trials: %d of %d comparisons of a machine with itself raise an alarm, want at most 1 %%", size.then, size.now, alarms, size.runs)
		}
	}
}

func TestSlownessIsFound(t *testing.T) {
	for _, size := range []struct {
		then, now int
		stretch   float64
	}{{20, 20, 2}, {20, 5, 4}, {8, 8, 5}, {40, 40, 1.8}} {
		found := 0
		const runs = 20
		for seed := range uint64(runs) {
			before := machine{random: rand.New(rand.NewPCG(seed, 1)), checks: 8}
			after := machine{random: rand.New(rand.NewPCG(seed, 2)), checks: 8, slower: map[int]float64{2: size.stretch}}
			names := slower(Compare(after.run(size.now), before.run(size.then)))
			if slices.Contains(names, "RES-03 outage") {
				found++
			}
			for _, name := range names {
				if !strings.HasPrefix(name, "RES-03 ") {
					t.Errorf("%s is blamed, only RES-03 became slower", name)
				}
			}
		}
		if found < runs*8/10 {
			t.Errorf("%d and %d trials, %g times slower: found in %d of %d runs", size.then, size.now, size.stretch, found, runs)
		}
	}
}

func TestShiftBelowTheMarginIsNotARegression(t *testing.T) {
	quick := func(ms float64) *report.Report {
		r := &report.Report{}
		for i := range 20 {
			r.Faults = append(r.Faults, report.Fault{Check: "RES-01", Kind: "pod-delete", Witness: "uid", OutageMS: ms + float64(i)})
		}
		return r
	}
	if got := slower(Compare(quick(980), quick(920))); len(got) > 0 {
		t.Errorf("60 ms more than 920 ms: %v, want nothing", got)
	}
	if got := slower(Compare(quick(1400), quick(920))); !slices.Equal(got, []string{"RES-01 outage"}) {
		t.Errorf("480 ms more than 920 ms: %v, want the outage", got)
	}
}

// The same Vault is slower under a higher load.
func TestDifferentLoadsAreNotCompared(t *testing.T) {
	m := machine{random: rand.New(rand.NewPCG(1, 1)), checks: 1}
	then := m.run(20)
	m.slower = map[int]float64{0: 3}
	now := m.run(20)
	now.Load = 1000
	if b := Compare(now, then); len(slower(b)) > 0 || len(b.Notes) != 1 || !strings.Contains(b.Notes[0], "timings are not compared") {
		t.Errorf("the slower timings are %v, and the notes are %q", slower(b), b.Notes)
	}
}

func TestTooFewTrialsAreReported(t *testing.T) {
	m := machine{random: rand.New(rand.NewPCG(1, 1)), checks: 3}
	then := m.run(2)
	m.slower = map[int]float64{0: 50, 1: 50, 2: 50}
	now := m.run(2)
	now.Baseline = Compare(now, then)
	for _, time := range now.Baseline.Times {
		if time.Outcome != report.TooFew || time.Enough < 5 {
			t.Errorf("%+v, want too few trials and the number needed", time)
		}
	}
	report.Judge(now, nil)
	if text := strings.Join(now.Reasons, "\n"); now.Verdict != report.Certified || !strings.Contains(text, "too few trials") || !strings.Contains(text, "RES-02 (2 in the baseline, 2 in this run)") {
		t.Errorf("verdict %s, reasons:\n%s", now.Verdict, text)
	}
}

// Trials without a witness, or on an overloaded machine, are excluded.
func TestFaultsThatMeasuredNothingDoNotCount(t *testing.T) {
	m := machine{random: rand.New(rand.NewPCG(1, 1)), checks: 1}
	then, now := m.run(10), m.run(10)
	for i := range now.Faults[:5] {
		now.Faults[i].Witness = ""
	}
	for i := range now.Faults[5:9] {
		now.Faults[5+i].Unjudged = "the prober itself was late"
	}
	if n := Compare(now, then).Times[0].Now.N; n != 1 {
		t.Errorf("%d trials count, want 1", n)
	}
}

func TestChecks(t *testing.T) {
	run := func(statuses map[string]report.Status) *report.Report {
		r := &report.Report{RunID: "earlier", Verdict: report.Certified}
		for id, status := range statuses {
			r.Checks = append(r.Checks, report.Check{ID: id, Level: report.Should, Status: status, Reason: "it was so"})
		}
		r.Checks = append(r.Checks, report.Check{ID: "ACT-01", Level: report.Must, Status: report.Passed})
		return r
	}
	then := run(map[string]report.Status{"OPS-01": report.Passed, "OPS-02": report.Passed, "OPS-03": report.Passed, "OPS-04": report.Failed, "OPS-05": report.Passed})
	now := run(map[string]report.Status{"OPS-01": report.Failed, "OPS-02": report.Skipped, "OPS-03": report.Passed, "OPS-04": report.Failed, "OPS-06": report.Failed})
	b := Compare(now, then)
	for what, got := range map[string][2][]string{
		"failed": {b.Failed, {"OPS-01"}}, "unproved": {b.Unproved, {"OPS-02"}}, "unasked": {b.Unasked, {"OPS-05"}},
	} {
		if !slices.Equal(got[0], got[1]) {
			t.Errorf("%s: %v, want %v", what, got[0], got[1])
		}
	}
	// These are all SHOULD checks, which affect the verdict only through the baseline.
	now.Baseline = b
	report.Judge(now, nil)
	if now.Verdict != report.NotCertified || !strings.HasPrefix(now.Reasons[0], "OPS-01 passed in baseline run earlier and failed in this run") {
		t.Errorf("verdict %s, reasons %q", now.Verdict, now.Reasons)
	}
	b.Failed = nil
	report.Judge(now, nil)
	if now.Verdict != report.VerdictInconclusive || !strings.HasPrefix(now.Reasons[0], "OPS-02 passed in baseline run earlier") {
		t.Errorf("verdict %s, reasons %q", now.Verdict, now.Reasons)
	}
	now.Baseline = nil
	if report.Judge(now, nil); now.Verdict != report.Certified {
		t.Errorf("without a baseline the verdict is %s", now.Verdict)
	}
	// Checks that the user excluded are not regressions.
	now.Chosen = []string{"ACT-01", "OPS-03"}
	now.Baseline = Compare(now, then)
	if report.Judge(now, []string{"ACT-01", "OPS-02", "OPS-03"}); now.Verdict != report.VerdictPassed || !slices.Contains(now.Baseline.Unasked, "OPS-02") {
		t.Errorf("chosen checks passed, and the verdict is %s: %q", now.Verdict, now.Reasons)
	}
	now.Chosen = []string{"ACT-01", "OPS-02"}
	now.Baseline = Compare(now, then)
	if report.Judge(now, []string{"ACT-01", "OPS-02", "OPS-03"}); now.Verdict != report.VerdictInconclusive || !slices.Equal(now.Baseline.Unproved, []string{"OPS-02"}) {
		t.Errorf("a chosen check was skipped, and the verdict is %s: %q", now.Verdict, now.Reasons)
	}
}

func TestRegressionsAreNamed(t *testing.T) {
	before := machine{random: rand.New(rand.NewPCG(1, 1)), checks: 2}
	after := machine{random: rand.New(rand.NewPCG(1, 2)), checks: 2, slower: map[int]float64{1: 5}}
	now := after.run(10)
	now.Baseline = Compare(now, before.run(12))
	report.Judge(now, nil)
	if now.Verdict != report.NotCertified {
		t.Fatalf("verdict %s, want not-certified", now.Verdict)
	}
	for _, word := range []string{"RES-02 (process-kill) is significantly slower than in baseline run run", "outage", "over 10 trials, baseline", "over 12 trials;", "unsealed"} {
		if !strings.Contains(now.Reasons[0], word) {
			t.Errorf("the reason lacks %q: %s", word, now.Reasons[0])
		}
	}
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	complete, err := json.Marshal(machine{random: rand.New(rand.NewPCG(1, 1)), checks: 1}.run(1))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{write(report.JSONFile, string(complete)), dir} {
		if r, err := Load(path); err != nil || len(r.Faults) != 1 {
			t.Errorf("%s: %v", path, err)
		}
	}
	for want, path := range map[string]string{
		"there is no baseline at":                  filepath.Join(dir, "absent.json"),
		"there is no baseline at " + dir:           filepath.Join(dir, "empty"),
		"not a valid report.json":                  write("half.json", `{"schema":"vaultproof.report/v1","runId":`),
		`unsupported schema "vaultproof.report/v9`: write("new.json", `{"schema":"vaultproof.report/v9"}`),
		`unsupported schema ""`:                    write("other.json", `{"kind":"List"}`),
		"it has more than 1048576 entries":         write("huge.json", `{"schema":"vaultproof.report/v1","checks":[`+strings.Repeat("{},", 1<<20)+`{}]}`),
		"checks has the wrong type":                write("type.json", `{"schema":"vaultproof.report/v1","checks":7}`),
		"contains no check":                        write("none.json", `{"schema":"vaultproof.report/v1","checks":[]}`),
	} {
		_, err := Load(path)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "-baseline") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one line that contains %q", path, err, want)
		}
	}
}

func TestOneCauseIsOneRegression(t *testing.T) {
	run := func(status report.Status, blockedBy string) *report.Report {
		return &report.Report{Checks: []report.Check{{ID: "TLS-05", Status: status}, {ID: "TLS-06", Status: status, BlockedBy: blockedBy}}}
	}
	now := run(report.Failed, "TLS-05")
	if b := Compare(now, run(report.Passed, "")); !slices.Equal(b.Failed, []string{"TLS-05"}) {
		t.Errorf("after TLS was turned off the regressions are %v, want TLS-05 only", b.Failed)
	}
	if b := Compare(now, run(report.Failed, "")); len(b.Failed)+len(b.Unproved)+len(b.Unasked) > 0 {
		t.Errorf("compared with a report that has both as findings: %+v, want no change", b)
	}
}
