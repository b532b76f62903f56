package run

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/prompt"
)

const fakeSecret = "an-unseal-key-of-the-fake"

// registerFakes registers one check for each phase. They print events, and the scenario determines how the fault ends.
func registerFakes(scenario string) {
	event := func(name string) { fmt.Printf("<event %s>\n", name) }
	checks := checksNamed("ACT-01", "ACT-02", "RES-01", "OPS-01")
	checks[0].Concurrency, checks[0].Profiles, checks[1].Concurrency = conformance.ReadOnly, conformance.ProfileSmoke, conformance.ReadOnly
	checks[2].Area, checks[3].Area, checks[3].Last = "resilience", "ops", true
	var faultCase *conformance.Case
	conformance.Assert(checks[2], conformance.Chaos, func(ctx ginkgo.SpecContext, g gomega.Gomega, r *conformance.Case) error {
		faultCase = r
		r.By("injecting %s\x1b[2J", fakeSecret)
		event("inject")
		r.DeferCleanup(func(ctx context.Context) error { event("undo"); return ctx.Err() })
		switch scenario {
		case "interrupt":
			conformance.Prepare(syscall.Kill(os.Getpid(), syscall.SIGINT))
			fallthrough
		case "hang":
			return hangs(ctx, r)
		}
		g.Expect(scenario).NotTo(gomega.BeElementOf("fail", "accepted"), conformance.Because("found %s\x1b[2J", fakeSecret))
		return nil
	})
	conformance.It(checks[3], conformance.Conformance, func(_ ginkgo.SpecContext, r *conformance.Case) error {
		event("last")
		if faultCase != nil {
			faultCase.By("a step after the end of its spec")
		}
		if scenario == "inconclusive" {
			return r.Inconclusive("no evidence")
		}
		return nil
	})
	var both sync.WaitGroup
	both.Add(2)
	for _, c := range checks[:2] {
		conformance.It(c, conformance.Conformance, func(_ ginkgo.SpecContext, r *conformance.Case) error {
			r.By("reading %s", c.ID)
			r.DeferCleanup(func(context.Context) error { event("read"); return nil })
			both.Done()
			if scenario == "concurrent" {
				both.Wait()
			}
			return nil
		})
	}
}

// TestSpecsProcess is the process that runFakes starts, because Ginkgo runs only once in a process.
func TestSpecsProcess(t *testing.T) {
	mode, scenario, _ := strings.Cut(os.Getenv("FAKE_SUITE"), " ")
	if mode == "" {
		t.Skip("helper process of another test")
	}
	scenario, timeout, _ := strings.Cut(scenario, " ")
	if name, value, found := strings.Cut(timeout, "="); found {
		// On the command line, -test.timeout would kill a slow process before it has written its report.
		previous := flag.Lookup(name).Value.String()
		if err := flag.Set(name, value); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = flag.Set(name, previous) }()
	}
	withCatalogue(t)
	registerFakes(scenario)
	for i := range registry.Checks {
		registry.Checks[i].Custom = true // see customIt
	}
	t.Setenv(prompt.YesEnv, "true") // the developer may run the tests in a terminal
	u := &suite{limit: goTest{}, setUp: func(s *runner, ctx context.Context) error {
		pretendLoad(s)
		s.bundleOnce.Do(func() {})
		s.results.secrets.add(leak.Needle{Name: "key", Value: []byte(fakeSecret)})
		switch scenario {
		case "accepted":
			s.results.accepted = []report.Acceptance{{Check: "RES-01", Reason: "known", Owner: "platform", Until: "2999-01-01"}}
		case "guarded": // the stop conditions create a Case at any time
			go func() {
				for ctx.Err() == nil {
					s.checker.newCase(conformance.Check{}, nil).Runs("ACT-01")
					runtime.Gosched()
				}
			}()
		case "unreachable":
			return errors.New("the API server is unreachable")
		}
		return nil
	}}
	opts := conformance.DefaultOptions()
	opts.Profile = DefaultProfile
	if mode == "standalone" {
		u.run(t.Context(), opts)
		if u.ready {
			gomega.NewWithT(t).Expect(SelectedByFilters(conformance.DefaultOptions())).To(gomega.ConsistOf(u.runner.plan.selected))
		}
		if u.err != nil || u.verdict != "" && report.ExitCode(u.verdict) != 0 {
			t.Errorf("verdict %s (%v)", u.verdict, u.err)
		}
		return
	}
	u.options = func() (conformance.Options, Clients) { return opts, Clients{} }
	ginkgo.Describe("staging", ginkgo.Label("host"), func() {
		ginkgo.It("has its own spec", func() {})
		u.describe()
	})
	ginkgo.RunSpecs(t, "platform", ginkgo.Label("e2e"))
}

// fakeRun is the result of a TestSpecsProcess.
type fakeRun struct {
	dir, output, events string
	passed              bool
	report              report.Report
	specs               map[string]types.SpecReport // by the first word of the text
}

func runFakes(t *testing.T, mode, scenario string, args ...string) fakeRun {
	t.Helper()
	g := gomega.NewWithT(t)
	run := fakeRun{dir: t.TempDir(), specs: map[string]types.SpecReport{}}
	self, err := os.Executable()
	g.Expect(err).NotTo(gomega.HaveOccurred())
	process := exec.CommandContext(t.Context(), self, append(args, "-test.run=^TestSpecsProcess$", "-ginkgo.json-report=ginkgo.json")...)
	process.Dir, process.Env = run.dir, append(os.Environ(), "FAKE_SUITE="+mode+" "+scenario)
	out, err := process.CombinedOutput()
	run.output, run.passed = string(out), err == nil
	t.Log(run.output)
	for _, event := range regexp.MustCompile(`<event (\w+)>`).FindAllStringSubmatch(run.output, -1) {
		run.events = strings.TrimSpace(run.events + " " + event[1])
	}
	if runs, _ := filepath.Glob(filepath.Join(run.dir, "artifacts", "[0-9]*", conformance.TimelineFile)); len(runs) > 0 {
		r, err := report.Load(filepath.Dir(runs[0]))
		g.Expect(err).NotTo(gomega.HaveOccurred())
		run.report = *r
	}
	var suites []types.Report
	text, err := os.ReadFile(filepath.Join(run.dir, "ginkgo.json"))
	g.Expect(errors.Join(err, json.Unmarshal(text, &suites))).To(gomega.Succeed())
	g.Expect(suites[0].SuiteSucceeded).To(gomega.Equal(run.passed), "Ginkgo's report must agree with the exit code")
	for _, spec := range suites[0].SpecReports {
		id, _, _ := strings.Cut(spec.LeafNodeText, " ")
		run.specs[id] = spec
	}
	return run
}

// inBothModes runs a test for Run and for Specs.
func inBothModes(t *testing.T, name string, test func(t *testing.T, mode string)) {
	for _, mode := range []string{"standalone", "mounted"} {
		t.Run(mode+"/"+name, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

const allEvents = "read read inject undo last"

func TestSpecsVerdicts(t *testing.T) {
	for _, c := range []struct {
		scenario, flag, events string
		verdict                report.Verdict
	}{
		{"concurrent", "randomize-all", allEvents, report.Certified},
		{"accepted", "fail-fast", allEvents, report.Certified},
		{"inconclusive", "v", allEvents, report.VerdictInconclusive},
		{"inconclusive", "focus=OPS-01", "last", report.VerdictInconclusive},
		{"unreachable", "v", "", report.Infrastructure},
		{"fail", "flake-attempts=3", allEvents, report.NotCertified},
		{"fail", "fail-fast", "read read inject undo", report.NotCertified},
		{"interrupt", "v", "read read inject undo", report.VerdictInconclusive},
		{"pass", "label-filter=profile: containsAny smoke", "read", report.VerdictPassed},
		{"pass", "label-filter=!chaos && MUST", "read read last", report.VerdictPassed},
		{"pass", "focus=routing ACT-02", "read", report.VerdictPassed},
		{"pass", "skip=ACT-02", "read inject undo last", report.VerdictPassed},
		{"pass", "skip-file=" + locationOfFake(t, "ACT-01"), "inject undo last", report.VerdictPassed},
		{"pass", "focus-file=" + locationOfFake(t, "RES-01"), "inject undo", report.VerdictPassed},
		{"pass", "dry-run", "", ""},
	} {
		inBothModes(t, c.scenario+" "+c.flag, func(t *testing.T, mode string) {
			got := runFakes(t, mode, c.scenario, "-ginkgo."+c.flag)
			if got.events != c.events {
				t.Errorf("events %q, want %q", got.events, c.events)
			}
			if got.report.Verdict != c.verdict || got.passed != (c.verdict == "" || report.ExitCode(c.verdict) == 0) {
				t.Errorf("verdict %q, passed %t; want %q", got.report.Verdict, got.passed, c.verdict)
			}
		})
	}
}

// locationOfFake returns the file filter for a fake check.
func locationOfFake(t *testing.T, id string) string {
	withCatalogue(t)
	registerFakes("")
	return fmt.Sprintf("specs_test.go:%d", lookup(id).Location.LineNumber)
}

func TestSpecsFollowTheFiltersOfAUsersSuite(t *testing.T) {
	for filter, want := range map[string]struct {
		events  string
		verdict report.Verdict
	}{
		"label-filter=e2e":            {allEvents, report.Certified},
		"label-filter=host && ACT-01": {"read", report.VerdictPassed},
		"focus=^platform.*routing":    {"read read", report.VerdictPassed},
		"label-filter=!vaultproof":    {},
		"label-filter=!MUST":          {},
	} {
		got := runFakes(t, "mounted", "pass", "-ginkgo."+filter)
		if got.events != want.events {
			t.Errorf("%s: events %q, want %q", filter, got.events, want.events)
		}
		if got.report.Verdict != want.verdict || !got.passed {
			t.Errorf("%s: verdict %q, passed %t; want a pass with %q", filter, got.report.Verdict, got.passed, want.verdict)
		}
	}
}

// The label of the user's suite changes the selection before, during and after the checks. With -race, the process fails
// if that is not synchronized.
func TestSelectionIsReadWhileAFilterChangesIt(t *testing.T) {
	got := runFakes(t, "mounted", "guarded", "-ginkgo.label-filter=e2e")
	if !got.passed || got.events != allEvents {
		t.Errorf("events %q, passed %t; want a pass with %q", got.events, got.passed, allEvents)
	}
}

func TestSpecsUndoTheFaultAfterATimeout(t *testing.T) {
	t.Parallel()
	// Each leaves the specs 10 s to reach the fault, which takes milliseconds.
	for _, c := range []struct{ mode, timeout string }{
		{"mounted", "ginkgo.timeout=10s"}, {"mounted", "test.timeout=20s"}, {"standalone", "test.timeout=20s"},
	} {
		t.Run(c.mode+"/"+c.timeout, func(t *testing.T) {
			t.Parallel()
			got := runFakes(t, c.mode, "hang "+c.timeout)
			if got.events != "read read inject undo" {
				t.Errorf("events %q, want two reads, an injection and its undo", got.events)
			}
			if got.passed || got.report.Verdict != report.VerdictInconclusive {
				t.Errorf("verdict %q, passed %t; want inconclusive", got.report.Verdict, got.passed)
			}
			if !strings.Contains(got.report.Interrupted, suiteTimeout) {
				t.Errorf("interrupted by %q, want the suite timeout", got.report.Interrupted)
			}
		})
	}
}

func TestSpecsInGinkgoReports(t *testing.T) {
	inBothModes(t, "fail", func(t *testing.T, mode string) {
		g := gomega.NewWithT(t)
		got := runFakes(t, mode, "fail", "-ginkgo.junit-report=junit.xml", "-test.testlogfile=inputs.txt")
		for id, want := range map[string]string{"ACT-01": "^reading ACT-01$", "ACT-02": "^reading ACT-02$", "RES-01": `^injecting \[redacted key\][ -~]+$`, "OPS-01": "^$"} {
			var steps string
			for _, step := range got.specs[id].SpecEvents.WithType(types.SpecEventByStart) {
				steps += step.Message
			}
			g.Expect(steps).To(gomega.MatchRegexp(want))
		}
		fault := got.specs["RES-01"]
		g.Expect(fault.FullText()).To(gomega.HaveSuffix("vaultproof resilience RES-01 a"))
		g.Expect(fault.Labels()).To(gomega.ContainElements("RES-01", "MUST", "resilience", "chaos", "profile:certify"))
		g.Expect(fault.State).To(gomega.Equal(types.SpecStateFailed))
		g.Expect(fault.Failure.Message).To(gomega.MatchRegexp(`^found \[redacted key\][ -~]+\nsource: s$`))
		g.Expect(fault.ReportEntries).To(gomega.ConsistOf(gomega.HaveField("Value.AsJSON", gomega.ContainSubstring(`"outcome":"failed"`))))
		g.Expect(os.ReadFile(filepath.Join(got.dir, "junit.xml"))).To(gomega.And(gomega.ContainSubstring("found [redacted key]"), gomega.Not(gomega.ContainSubstring(fakeSecret))))
		g.Expect(filepath.Join(got.dir, "inputs.txt")).NotTo(gomega.BeAnExistingFile(), "go test could cache the result")
	})
}

func TestInvalidGinkgoFilterStopsTheSetup(t *testing.T) {
	const name = "ginkgo.label-filter"
	if err := flag.Set(name, "("); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = flag.Set(name, "") }()
	u := &suite{runner: newTestRun(t), limit: t}
	u.prepare(t.Context())
	if u.ready || !strings.Contains(fmt.Sprint(u.runner.results.infraFailures), "parsing Ginkgo's filter flags") {
		t.Errorf("ready: %t, failures: %q", u.ready, u.runner.results.infraFailures)
	}
}

func TestALaterResultNeverReplacesAFailure(t *testing.T) {
	s := newTestRun(t)
	s.checker.keep(report.Check{ID: "RES-01", Status: report.Failed, Reason: "an outage of 9 s"})
	s.checker.keep(report.Check{ID: "RES-01", Status: report.Passed})
	s.mustEnd(t, "RES-01", report.Failed, "an outage of 9 s")
}
