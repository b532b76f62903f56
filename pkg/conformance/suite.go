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

// reserve is the time kept for the cleanup and the report before the deadline of "go test -timeout", which kills the
// process.
const reserve = finishTimeout + 30*time.Second

// longestRun limits the duration of a run, regardless of the "go test" timeout.
const longestRun = 12 * time.Hour

// lastVerdict is the verdict of the run in this process, for Main.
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

// limit provides a deadline. It is a test or a context.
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

// exitCode combines the tests' exit code with the verdict.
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
	s.selected = nil // checks excluded by Ginkgo flags must not be reported as unfinished
	for _, one := range chosen {
		s.selected = append(s.selected, one.check.ID)
	}
	// From here on, Ginkgo also handles interrupts, which lets the checks clean up.
	s.parallel = newParallelRunner(context.WithoutCancel(ctx), chosen, s.performParallel)
	ginkgo.ReportAfterSuite("how the run ended", func(r types.Report) { s.ended(r) })
	s.progress = watch(s.opts.Out, chosen, s.forecast(chosen))
	defer s.progress.stop()
	if reporter.Succinct {
		// Ginkgo's output concerns the code of the checks, so it goes to the bundle.
		own := formatter.ColorableStdOut
		formatter.ColorableStdOut = &s.ginkgo
		defer func() { formatter.ColorableStdOut = own }()
	}
	// Each check has its own result, so Ginkgo's overall result is ignored.
	ginkgo.RunSpecs(quiet{}, name, suite, reporter)
	s.repeatAfterFaults(chosen)
	return "", nil
}

// forecast returns the expected duration of each check. A check that will not run gets one millisecond.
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

// prepare runs the setup, and records an interrupt if a signal cancels ctx.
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

// ended records whether the run was interrupted or timed out.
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

// timeFor returns the time available for the checks, given the optional deadline of "go test" or of the context.
func timeFor(deadline time.Time, limited bool) time.Duration {
	if !limited {
		return longestRun
	}
	return min(max(time.Until(deadline)-reserve, time.Minute), longestRun)
}

// quiet keeps Ginkgo from failing the test. Only the verdict does that, and a failed SHOULD check must not.
type quiet struct{}

func (quiet) Fail() {}
