package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/formatter"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// reserve is kept back from the deadline of "go test -timeout", which ends the
// process without asking: enough to clean up and write the report.
const reserve = finishTimeout + 30*time.Second

// longestRun is how long a run may take, whatever time "go test" gives it.
const longestRun = 12 * time.Hour

// lastVerdict is that of the run in this process, for Main.
var lastVerdict report.Verdict

// Run runs the checks that opts selects and writes the report to <artifacts>/<run ID>/. It fails t unless the
// verdict is certified, or all checks selected with RunChecks passed. The report is also written after a failed
// setup, a panic or an interrupt.
//
// Run can be called only once per process, because Ginkgo can run only once.
func Run(t *testing.T, opts Options) {
	t.Helper()
	verdict, err := run(t.Context(), t, opts)
	lastVerdict = verdict
	if err != nil {
		t.Error(err)
	}
	if verdict != "" && report.ExitCode(verdict) != 0 {
		t.Errorf("verdict: %s", verdict)
	}
}

// RunContext is like Run for a program that is not a test. It returns the verdict, which is empty if opts only
// requests the list of checks or the plan. Canceling ctx stops the setup. Running checks are stopped by SIGINT,
// SIGTERM or SIGHUP, or early enough to finish before the deadline of ctx.
func RunContext(ctx context.Context, opts Options) (report.Verdict, error) {
	return run(ctx, ctx, opts)
}

// limit is what has a deadline: a test or a context.
type limit interface {
	Deadline() (deadline time.Time, ok bool)
}

func run(ctx context.Context, limit limit, opts Options) (report.Verdict, error) {
	if opts.List {
		return "", opts.list()
	}
	if opts.DryRun {
		p, _, err := inspect(ctx, opts)
		if err != nil {
			return report.Infrastructure, err
		}
		return "", p.Print(opts.Out)
	}
	if err := consent(ctx, opts); errors.Is(err, ErrDeclined) {
		return report.VerdictInconclusive, err
	} else if err != nil {
		return report.Infrastructure, err
	}
	s, err := newSession(opts)
	if err != nil {
		return report.Infrastructure, err
	}
	verdict, err := s.run(ctx, limit)
	return verdict, errors.Join(err, s.copyReport())
}

// Main implements TestMain for a package that only runs a suite. It returns the exit code of the verdict, so that a
// compiled test binary can gate a release ("go test" itself reports every nonzero code as 1). If vaultproof flags
// were given and no check ran, the exit code is nonzero.
func Main(m *testing.M) int {
	registerFlags(flag.CommandLine, DefaultOptions())
	return exitCode(m.Run(), lastVerdict, flag.CommandLine)
}

// exitCode makes that of the process of the one of its tests.
func exitCode(code int, verdict report.Verdict, set *flag.FlagSet) int {
	switch {
	case verdict == "" && code == 0 && asked(set) && set.Lookup("list").Value.String() != "true" && set.Lookup("dry-run").Value.String() != "true":
		slog.Error("vaultproof flags were given, but no check ran: remove the go test flags -run and -skip, which select tests, and select checks with --run-checks")
		return report.ExitCode(report.Infrastructure)
	case verdict == "", report.ExitCode(verdict) == 0 && code != 0:
		return code
	default:
		return report.ExitCode(verdict)
	}
}

func (s *session) run(ctx context.Context, limit limit) (verdict report.Verdict, err error) {
	ctx, stop := NotifyContext(ctx)
	defer stop()
	defer func() {
		if p := recover(); p != nil {
			s.breakDown(fmt.Sprintf("the suite panicked: %v", p))
		}
		verdict, err = s.finish(ctx)
	}()
	if err := s.prepare(ctx); err != nil {
		s.breakDown(err.Error())
		return "", nil
	}
	current = s
	suite, reporter := s.ginkgoConfig(limit)
	name := "vaultproof, profile " + s.opts.Profile
	chosen, err := members(s.selected, name, suite)
	if err != nil {
		s.breakDown(err.Error())
		return "", nil
	}
	s.selected = nil // what Ginkgo's flags left out did not fail to end
	for _, one := range chosen {
		s.selected = append(s.selected, one.check.ID)
	}
	// From here on an interrupt is Ginkgo's to handle too, which lets checks clean up.
	s.parallel = newParallelRunner(context.WithoutCancel(ctx), chosen, s.performParallel)
	ginkgo.ReportAfterSuite("how the run ended", func(r types.Report) { s.ended(r) })
	s.progress = watch(s.opts.Out, chosen, s.forecast(chosen))
	defer s.progress.stop()
	if reporter.Succinct {
		// What Ginkgo says is about the code of the checks. It goes to the bundle.
		own := formatter.ColorableStdOut
		formatter.ColorableStdOut = &s.ginkgo
		defer func() { formatter.ColorableStdOut = own }()
	}
	// Each check has its own verdict, so Ginkgo's is not asked for.
	ginkgo.RunSpecs(quiet{}, name, suite, reporter)
	s.repeatAfterFaults(chosen)
	return "", nil
}

// forecast is how long checks take: those that are not applicable to the target next to nothing.
func (s *session) forecast(checks []registered) map[string]time.Duration {
	trials := map[string]int{}
	for _, c := range checks {
		if c.kind == Chaos && c.check.Trials > 1 {
			trials[c.check.ID] = s.trials(c)
		}
	}
	takes := durations(s.opts.Artifacts, trials)
	for _, c := range checks {
		if why, err := s.inapplicable(c.check); err == nil && why != "" || s.unattended(c) || s.withheld(c) != "" {
			takes[c.check.ID] = time.Millisecond
		} else if takes[c.check.ID] == 0 || c.check.ID == walkCheck {
			takes[c.check.ID] = s.estimate(c)
		}
	}
	return takes
}

// prepare sets up, until a signal ends ctx.
func (s *session) prepare(ctx context.Context) error {
	err := s.setUp(ctx)
	if ctx.Err() != nil {
		s.interrupted = "received a signal during setup"
		if err == nil {
			err = ctx.Err()
		}
	}
	return err
}

// ended notes whether the run was cut short.
func (s *session) ended(r types.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, reason := range r.SpecialSuiteFailureReasons {
		lower := strings.ToLower(reason)
		if strings.Contains(lower, "interrupt") || strings.Contains(lower, "timeout") || strings.Contains(lower, "timed out") {
			s.interrupted = "stopped before all checks finished: " + reason
		}
	}
}

func (s *session) ginkgoConfig(limit limit) (types.SuiteConfig, types.ReporterConfig) {
	suite, reporter := ginkgo.GinkgoConfiguration()
	suite.RandomSeed = s.seed
	if suite.FlakeAttempts > 0 {
		slog.Warn("--ginkgo.flake-attempts is ignored: checks are never retried, because a retry could hide a failure")
		suite.FlakeAttempts = 0
	}
	ids := strings.Join(s.selected, " || ")
	if suite.LabelFilter != "" { // given by -ginkgo.label-filter
		ids = "(" + suite.LabelFilter + ") && (" + ids + ")"
	}
	suite.LabelFilter = ids
	suite.Timeout = timeFor(limit.Deadline())
	reporter.NoColor = true
	reporter.Succinct = !reporter.Verbose && !reporter.VeryVerbose
	return suite, reporter
}

// timeFor is how long the checks may take before the deadline of "go test", or of the context,
// if there is one.
func timeFor(deadline time.Time, limited bool) time.Duration {
	if !limited {
		return longestRun
	}
	return min(max(time.Until(deadline)-reserve, time.Minute), longestRun)
}

// quiet takes Ginkgo's wish to fail the test: the verdict does that, and a
// failed SHOULD does not.
type quiet struct{}

func (quiet) Fail() {}
