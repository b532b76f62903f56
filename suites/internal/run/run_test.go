package run

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

func good() conformance.Check {
	return conformance.Check{ID: "ACT-01", Area: "routing", Level: conformance.Must, Assertion: "a", Source: "s", Observe: "o"}
}

func checksNamed(ids ...string) []conformance.Check {
	var checks []conformance.Check
	for _, id := range ids {
		c := good()
		c.ID = id
		checks = append(checks, c)
	}
	return checks
}

func TestProfiles(t *testing.T) {
	checks := checksNamed("ACT-01", "BOOT-01", "RES-01", "RES-02", "RES-04", "RES-10", "TEN-01")
	checks[0].Profiles, checks[1].Profiles, checks[4].NotIn = conformance.ProfileSmoke, conformance.ProfileSmoke, conformance.ProfileCluster|conformance.ProfileAny
	withCatalogue(t, checks...)
	for profile, want := range map[string]string{
		"smoke":      "ACT-01 BOOT-01",
		"certify":    "ACT-01 BOOT-01 RES-01 RES-02 RES-04 RES-10 TEN-01",
		"resilience": "ACT-01 RES-01 RES-02 RES-04 RES-10",
		"cluster":    "ACT-01 RES-01 RES-02 RES-10",
		"any":        "ACT-01 BOOT-01 RES-01 RES-02 RES-10",
		"tenancy":    "TEN-01",
	} {
		got, err := requiredByBuiltIn(profile, checks)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s requires %v (%v), want %s", profile, got, err, want)
		}
	}
	if _, err := requiredByBuiltIn("smok", checks); err == nil || !strings.Contains(err.Error(), "any, audit, certify, cluster, cluster-unprivileged, failover, quick, resilience, smoke") {
		t.Errorf("an unknown profile: %v, want a list of the valid ones", err)
	}
	if _, err := requiredByBuiltIn("smoke", nil); err == nil {
		t.Error("a profile without any check was accepted")
	}
	if got, err := chosen([]string{"ACT-01"}, []string{"RES-0*"}, checks); err != nil || strings.Join(got, " ") != "RES-01 RES-02 RES-04" {
		t.Errorf("chosen %v (%v)", got, err)
	}
	for glob, want := range map[string]string{"TLS-*": "TLS-*: no check matches", "[": "is not a valid pattern", "ACT-01,TSL-04": "TSL-04: no check matches", "ACT-01,!TSL-04": "!TSL-04: no check matches", "ACT-01,!ACT-*": "excludes every check"} {
		if _, err := chosen(nil, strings.Split(glob, ","), checks); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("-run-checks %s: %v, want %q", glob, err, want)
		}
	}
}

func TestBudgets(t *testing.T) {
	withBudgets(t)
	b, err := LoadBudgets("")
	if err != nil || b["RES-01"] != (conformance.Budget{P95: 8 * time.Second, Median: 2 * time.Second, Election: 6 * time.Second}) {
		t.Fatalf("built-in budget of RES-01: %+v (%v)", b["RES-01"], err)
	}
	if b["RES-02"] != (conformance.Budget{P95: 7 * time.Second, Election: 6 * time.Second}) {
		t.Fatalf("built-in budget of RES-02: %+v", b["RES-02"])
	}
	path := filepath.Join(t.TempDir(), "budgets.yaml")
	write(t, path, "RES-01: 5s\nRES-02: 4s, median 3s\nRES-03: 9s, median 1s, election 6s\n")
	b, err = LoadBudgets(path)
	if err != nil || b["RES-01"] != (conformance.Budget{P95: 5 * time.Second, Median: 2 * time.Second}) {
		t.Errorf("budget of RES-01: %+v (%v)", b["RES-01"], err)
	}
	if b["RES-02"] != (conformance.Budget{P95: 4 * time.Second, Median: 3 * time.Second}) {
		t.Errorf("budget of RES-02: %+v", b["RES-02"])
	}
	if b["RES-05"].P95 != 8*time.Second {
		t.Errorf("budget of RES-05: %+v", b["RES-05"])
	}
	if b["RES-03"] != (conformance.Budget{P95: 9 * time.Second, Median: time.Second}) {
		t.Errorf("budget of RES-03: %+v", b["RES-03"])
	}
	write(t, path, "RES-01: 60s\n")
	b, err = LoadBudgets(path)
	if err != nil || b["RES-01"] != (conformance.Budget{P95: time.Minute}) {
		t.Errorf("a budget of one minute became %v (%v), want no median", b["RES-01"], err)
	}
	for _, text := range []string{"RES-02: fast", "RES-02: -1s", "RES-02: 2s, median", "RES-02: 2s, median 0s", "RES-02: 2s, election", "RES-02: 2s, election 3s", "res2: 1s", "- 1", "RSE-01: 3s", "RES-99: 3s"} {
		write(t, path, text)
		if _, err := LoadBudgets(path); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
	if _, err := LoadBudgets(path + ".absent"); err == nil {
		t.Error("a missing file was accepted")
	}
}

var write = testutil.WriteFile

func flags(t *testing.T, args ...string) (conformance.Options, error) {
	t.Helper()
	return cmdline.TestOptions(parsed(t, args...))
}

func parsed(t *testing.T, args ...string) *flag.FlagSet {
	t.Helper()
	set := flag.NewFlagSet("test", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	cmdline.Register(set, cmdline.Suites)
	if err := set.Parse(args); err != nil {
		t.Fatal(err)
	}
	return set
}

func TestFlags(t *testing.T) {
	if _, err := flags(t); !errors.Is(err, cmdline.ErrNotAsked) {
		t.Errorf("without flags: %v, want ErrNotAsked", err)
	}
	o, err := flags(t, "-kubeconfig", "k", "-profile", "smoke", "-run-checks", "ACT-*, RES-01", "-seed", "7", "-trials", "3", "-list", "-target", "vault.yaml", "-prober-image", "registry.test/prober:v1")
	if err != nil || o.TargetFile != "vault.yaml" || o.ProberImage != "registry.test/prober:v1" || o.Kubeconfig != "k" || o.Profile != "smoke" || o.Seed != 7 || o.Trials != 3 || !o.List ||
		!slices.Equal(o.RunChecks, []string{"ACT-*", "RES-01"}) {
		t.Errorf("options %+v (%v)", o, err)
	}
	for _, args := range [][]string{{"-seed", "x"}, {"-seed", "-1"}, {"-trials", "-1"}} {
		if _, err := flags(t, args...); err == nil {
			t.Errorf("%v was accepted", args)
		}
	}
}

func TestImagesFromARegistryMirror(t *testing.T) {
	for args, want := range map[string]string{
		"-list":                          "",
		"-registry registry.test/vaults": "registry.test/vaults/vaultproof/prober:v0.13.0",
		"-registry registry.test -prober-image other.test/prober:v2": "other.test/prober:v2",
	} {
		o, err := flags(t, strings.Fields(args)...)
		if err != nil || proberImageOf(o) != want {
			t.Errorf("%s: the prober is %s (%v), want %s", args, proberImageOf(o), err, want)
		}
	}
	if got := (&conformance.Case{Registry: "registry.test"}).Image("vaultproof/prober:v0.1.0"); got != "registry.test/vaultproof/prober:v0.1.0" {
		t.Errorf("the image is %s", got)
	}
	if _, err := flags(t, "-registry", "https://registry.test"); err == nil || !strings.Contains(err.Error(), "-registry") {
		t.Errorf("a registry with a protocol: %v", err)
	}
}

// A flag of the same name in a program's own tests must not start fault injection.
func TestFlagsOfTheImportingProgramDoNotStartARun(t *testing.T) {
	for name, asks := range map[string]bool{"seed": false, "list": false, "kubeconfig": true, "namespace": true} {
		set := flag.NewFlagSet("test", flag.ContinueOnError)
		set.String(name, "", "of this program")
		cmdline.Register(set, cmdline.Suites)
		if err := set.Parse([]string{"-" + name, "1"}); err != nil {
			t.Fatal(err)
		}
		if _, err := cmdline.TestOptions(set); errors.Is(err, cmdline.ErrNotAsked) == asks {
			t.Errorf("the program's own -%s: %v, want a run: %t", name, err, asks)
		}
	}
}

// Parsing stops at the first argument that is not a flag, so later flags would be dropped.
func TestPositionalArgumentsAreRejected(t *testing.T) {
	for word, args := range map[string][]string{
		`""`:     {"", "-kubeconfig", "k"},
		`"true"`: {"-kubeconfig", "k", "-list", "true"},
		`"b"`:    {"-kubeconfig", "k", "-run-checks", "a", "b", "-baseline", "report.json"},
	} {
		if _, err := flags(t, args...); err == nil || errors.Is(err, cmdline.ErrNotAsked) || !strings.Contains(err.Error(), "unexpected argument "+word) {
			t.Errorf("%q: %v, want %s refused", args, err, word)
		}
	}
}

func TestExitCode(t *testing.T) {
	asked := []string{"-kubeconfig", "k"}
	for name, c := range map[string]struct {
		code    int
		verdict report.Verdict
		args    []string
		want    int
	}{
		"unit tests":               {0, "", nil, 0},
		"unit tests that fail":     {1, "", nil, 1},
		"a run that did not begin": {0, "", asked, 3},
		"a list":                   {0, "", append(asked, "-list"), 0},
		"certified":                {0, report.Certified, asked, 0},
		"certified, not written":   {1, report.Certified, asked, 1},
		"inconclusive":             {1, report.VerdictInconclusive, asked, 2},
		"chosen checks passed":     {0, report.VerdictPassed, asked, 0},
	} {
		if got := exitCode(c.code, c.verdict, parsed(t, c.args...)); got != c.want {
			t.Errorf("%s: exit code %d, want %d", name, got, c.want)
		}
	}
}

func TestMissingKubeconfig(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "") // not even in a pod
	if _, err := restConfig(conformance.DefaultOptions()); err == nil || !strings.Contains(err.Error(), "-kubeconfig") {
		t.Errorf("without a kubeconfig: %v", err)
	}
	o := conformance.DefaultOptions()
	o.Kubeconfig = filepath.Join(t.TempDir(), "absent")
	if _, err := restConfig(o); err == nil || !strings.Contains(err.Error(), "cannot be used") {
		t.Errorf("with an absent file: %v", err)
	}
}

func TestGuardTurnsPanicsIntoInconclusive(t *testing.T) {
	err := outcome.Guard(func() error { panic("index out of range") })
	if status, reason := outcome.Of(err); status != report.Inconclusive || !strings.Contains(reason, "index out of range") {
		t.Errorf("a panic became %s: %s", status, reason)
	}
}

// newTestRun is a run without a cluster.
func newTestRun(t *testing.T) *runner {
	t.Helper()
	dir := t.TempDir()
	journal, err := fault.OpenJournal(filepath.Join(dir, fault.JournalFile), "r")
	if err != nil {
		t.Fatal(err)
	}
	o := conformance.DefaultOptions()
	o.Artifacts, o.Out = t.TempDir(), io.Discard
	return given{opts: o, runID: "r", dir: dir, started: time.Now(), log: timeline.New(nil), journal: journal}.runner()
}

func withCatalogue(t *testing.T, checks ...conformance.Check) {
	t.Helper()
	before := registry.Checks
	t.Cleanup(func() { registry.Checks = before })
	registry.Checks = nil
	for _, c := range checks {
		registry.Checks = append(registry.Checks, registered{Check: c, Kind: conformance.Conformance})
	}
}

func TestReportIsWrittenForAnIncompleteRun(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01", "ACT-02", "ACT-03")...)
	for name, c := range map[string]struct {
		happen  func(*runner)
		verdict report.Verdict
		reason  string // of the check that has no result
	}{
		"set-up failed": {func(s *runner) { s.results.recordInfraFailure("the Kubernetes API does not answer") }, report.Infrastructure, "the Kubernetes API does not answer"},
		"interrupted":   {func(s *runner) { s.results.interrupted = "Interrupted by User" }, report.VerdictInconclusive, "Interrupted by User"},
		"hung":          {func(*runner) {}, report.VerdictInconclusive, "did not finish"},
	} {
		s := newTestRun(t)
		s.plan.required, s.plan.selected = []string{"ACT-01", "ACT-02", "ACT-03"}, []string{"ACT-01", "ACT-02"}
		s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: report.Passed})
		c.happen(s)
		verdict, err := s.finish(t.Context())
		if err != nil || verdict != c.verdict {
			t.Errorf("%s: verdict %s (%v), want %s", name, verdict, err, c.verdict)
		}
		r, err := report.Load(s.recorder.dir)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Checks) != 3 || r.Checks[1].Status != report.Skipped || !strings.Contains(r.Checks[1].Reason, c.reason) {
			t.Errorf("%s: checks %+v", name, r.Checks)
		}
		if r.Checks[2].Reason != "excluded by --run-checks or a Ginkgo flag" {
			t.Errorf("%s: an excluded check has the reason %q", name, r.Checks[2].Reason)
		}
	}
}

func TestSelectedChecksPassWithoutCertification(t *testing.T) {
	withCatalogue(t, checksNamed("ACT-01", "ACT-02")...)
	s := newTestRun(t)
	s.plan.required, s.plan.selected = []string{"ACT-01", "ACT-02"}, []string{"ACT-01"}
	s.checker.keep(report.Check{ID: "ACT-01", Area: "routing", Level: "MUST", Status: report.Passed})
	if verdict, err := s.finish(t.Context()); err != nil || verdict != report.VerdictPassed {
		t.Errorf("verdict %s (%v), want %s", verdict, err, report.VerdictPassed)
	}
}

func TestBundleRedactsSecrets(t *testing.T) {
	secret := []byte("hvs.CAESIHexampleexample")
	scanner, err := leak.New(leak.Needle{Name: "root-token", Value: secret})
	if err != nil {
		t.Fatal(err)
	}
	b := &bundler{dir: t.TempDir(), scanner: scanner}
	b.write("a.log", bytes.Join([][]byte{[]byte("token="), secret, []byte(" done")}, nil))
	got, err := os.ReadFile(filepath.Join(b.dir, "a.log"))
	if err != nil || bytes.Contains(got, secret) || !bytes.Contains(got, []byte("done")) {
		t.Errorf("the bundle holds %q (%v)", got, err)
	}
	b.dir = filepath.Join(b.dir, "absent")
	b.write("b.log", nil)
	if len(b.errs) != 1 {
		t.Errorf("got the errors %v, want one write error", b.errs)
	}
}

// listed returns the IDs that -list prints with the given additional flags, in order.
func listed(t *testing.T, args ...string) string {
	t.Helper()
	o, err := flags(t, append(args, "-list")...)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	o.Out = &out
	Test(t, o, Clients{}) // listing needs no cluster
	var ids []string
	for line := range strings.Lines(out.String()) {
		if fields := strings.Fields(line); checkID.MatchString(fields[0]) {
			ids = append(ids, fields[0])
		}
	}
	return strings.Join(ids, " ")
}

func TestListAndRunChecks(t *testing.T) {
	checks := checksNamed("TLS-02", "ACT-11", "TLS-01", "ACT-02", "RES-01")
	checks[0].Profiles, checks[2].Profiles, checks[3].Profiles = conformance.ProfileSmoke, conformance.ProfileSmoke, conformance.ProfileSmoke
	withCatalogue(t, checks...)
	if got := listed(t); got != "ACT-02 ACT-11 RES-01 TLS-01 TLS-02" {
		t.Errorf("-list prints %s", got)
	}
	if got := listed(t, "-run-checks", "TLS-01,ACT-*"); got != "ACT-02 ACT-11 TLS-01" {
		t.Errorf("-list -run-checks TLS-01,ACT-* prints %s", got)
	}
	o, err := flags(t, "-kubeconfig", "k", "-profile", "smoke", "-run-checks", "TLS-01,ACT-*")
	if err != nil {
		t.Fatal(err)
	}
	o.Artifacts = t.TempDir()
	s, err := openRun(o, Clients{})
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(s.plan.selected, " "); got != "ACT-02 ACT-11 TLS-01" {
		t.Errorf("-run-checks TLS-01,ACT-* selects %s", got)
	}
	if got := strings.Join(s.plan.required, " "); got != "ACT-02 TLS-01 TLS-02" {
		t.Errorf("profile smoke requires %s, want all its checks regardless of the selection", got)
	}
	suite, _ := s.plan.ginkgoConfig()
	if suite.LabelFilter != "(ACT-02 || ACT-11 || TLS-01) || "+verdictLabel {
		t.Errorf("Ginkgo's label filter is %s", suite.LabelFilter)
	}
	if _, err := Listed(conformance.Options{RunChecks: []string{"ACT-9*"}}); err == nil || !strings.Contains(err.Error(), "--list` shows all check IDs") {
		t.Errorf("a glob that matches nothing: %v", err)
	}
}

func TestRoleOf(t *testing.T) {
	for want, labels := range map[string]map[string]string{
		"vault":         {"dedicated": "vault"},
		"services":      {"vaultproof.dev/role": "services"},
		"control-plane": {"node-role.kubernetes.io/control-plane": ""},
		"worker":        {},
	} {
		if got := roleOf(labels); got != want {
			t.Errorf("role of %v is %s, want %s", labels, got, want)
		}
	}
}

func TestSeed(t *testing.T) {
	o := conformance.DefaultOptions()
	if seedOf(o, time.Now()) <= 0 {
		t.Error("the seed from the clock is not positive")
	}
	o.Seed = 9
	if seedOf(o, time.Now()) != 9 {
		t.Error("the given seed is not used")
	}
}

func TestFlowEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (&traffic{Load: &experiment.Load{}}).Flow(ctx, time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("Flow returned %v, want context.Canceled", err)
	}
}
