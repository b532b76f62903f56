package run

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/formatter"
	"github.com/onsi/ginkgo/v2/types"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
)

// reserve is the time kept for the cleanup and the report before the deadline of "go test -timeout", which kills the
// process.
const reserve = finishTimeout + 30*time.Second

// longestRun limits the duration of a run, regardless of the "go test" timeout.
const longestRun = 12 * time.Hour

// lastVerdict is the verdict of the run in this process, for Main.
var lastVerdict report.Verdict

// Test runs the checks that opts selects and writes the report to <artifacts>/<run ID>/. It fails t unless the
// verdict is certified, or all checks selected with RunChecks passed. The report is also written after a failed
// setup, a panic or an interrupt.
//
// Test can be called only once per process, because Ginkgo can run only once. In a Ginkgo suite, use [Specs]. Package
// suites/vaulttest has no such limit, and also deploys the Vault.
func Test(t *testing.T, opts conformance.Options, clients Clients) {
	t.Helper()
	verdict, err := runProcess(t.Context(), t, opts, clients)
	lastVerdict = verdict
	if err != nil {
		t.Error(err)
	}
	if verdict != "" && report.ExitCode(verdict) != 0 {
		t.Errorf("verdict: %s", verdict)
	}
}

// Command is like Test for a program that is not a test. It returns the verdict, which is empty if opts only
// requests the list of checks or the plan. Canceling ctx stops the setup. Running checks are stopped by SIGINT,
// SIGTERM or SIGHUP, or early enough to finish before the deadline of ctx.
func Command(ctx context.Context, opts conformance.Options, clients Clients) (report.Verdict, error) {
	return runProcess(ctx, ctx, opts, clients)
}

// PublishFailedStart tells the outputs of a test why its run could not start. A program calls [publish.NoResult] itself,
// because it has its own exit codes and command line.
func PublishFailedStart(ctx context.Context, opts conformance.Options, cause error) {
	if withoutChecks() {
		return
	}
	job := report.Report{Profile: profileOf(opts), Target: RequestedTarget(opts)}
	publish.NoResult(ctx, opts, publish.FailedStart{Job: job, Cause: cause, Broken: true, Args: os.Args[1:]})
}

// limit provides a deadline. It is a test or a context.
type limit interface {
	Deadline() (deadline time.Time, ok bool)
}

func runProcess(ctx context.Context, limit limit, opts conformance.Options, clients Clients) (report.Verdict, error) {
	_, inTest := limit.(*testing.T)
	u := &suite{clients: clients, description: suiteDescription(profileOf(opts)), command: !inTest, limit: limit, setUp: (*runner).setUp}
	u.run(ctx, opts)
	return u.verdict, u.err
}

// run runs the suite in a process that it owns, so it also configures loggers, signals and Ginkgo.
func (u *suite) run(ctx context.Context, opts conformance.Options) {
	if !opts.List {
		// Without a logger, controller-runtime prints a stack trace.
		ctrllog.SetLogger(logr.FromSlogHandler(slog.Default().Handler()))
		// client-go logs errors that it also returns, and some that are harmless, such as those of canceled requests.
		klog.SetLogger(logr.Discard())
	}
	if !withoutChecks() || opts.List || opts.DryRun {
		u.execute(ctx, opts, u.runWithGinkgo)
		return
	}
	var plan *planner
	plan, _, u.err = readOptions(opts)
	if u.err == nil {
		u.runSpecs(plan.ginkgoConfig())
	}
}

// runWithGinkgo runs the selected checks as specs.
func (u *suite) runWithGinkgo(context.Context) {
	config, reporter := u.runner.plan.ginkgoConfig()
	if _, err := specFilter(); err != nil || !u.ready && !reporter.WillGenerateReport() {
		return
	}
	if reporter.Succinct {
		// Ginkgo's output concerns the code of the checks, so it goes to the bundle.
		own := formatter.ColorableStdOut
		formatter.ColorableStdOut = &u.runner.ginkgo
		defer func() { formatter.ColorableStdOut = own }()
	}
	u.runSpecs(config, reporter)
}

func (u *suite) runSpecs(config types.SuiteConfig, reporter types.ReporterConfig) {
	defer func() {
		if p := recover(); p != nil && u.runner != nil {
			u.runner.results.recordInfraFailure(fmt.Sprintf("the suite panicked: %v", p))
		} else if p != nil {
			panic(p)
		}
	}()
	u.describe()
	ginkgo.RunSpecs(quiet{}, u.description, config, reporter)
}

// Main implements TestMain for a package that only runs a suite. It returns the exit code of the verdict, so that a
// compiled test binary can gate a release ("go test" itself reports every nonzero code as 1). If vaultproof flags
// were given and no check ran, the exit code is nonzero.
func Main(m *testing.M) int {
	cmdline.Register(flag.CommandLine, cmdline.Suites)
	return exitCode(m.Run(), lastVerdict, flag.CommandLine)
}

// exitCode combines the tests' exit code with the verdict.
func exitCode(code int, verdict report.Verdict, set *flag.FlagSet) int {
	enabled := func(name string) bool { return set.Lookup(name).Value.String() == "true" }
	switch {
	case verdict == "" && code == 0 && cmdline.RunRequested(set) && !withoutChecks() && !enabled("list") && !enabled("dry-run"):
		slog.Error("vaultproof flags were given, but no check ran: " +
			"remove the go test flags -run and -skip, which select tests, and select checks with --run-checks")
		return report.ExitCode(report.Infrastructure)
	case verdict == "", report.ExitCode(verdict) == 0 && code != 0:
		return code
	default:
		return report.ExitCode(verdict)
	}
}

// withoutChecks reports whether Ginkgo runs no check in this process: in a dry run, and in the additional processes of
// "ginkgo -p", because the specs are serial.
func withoutChecks() bool {
	config, _ := ginkgo.GinkgoConfiguration()
	return config.DryRun || config.ParallelProcess > 1
}

// verbose reports whether the run prints every result. In a test, Ginkgo's flag requests that.
func (pl *planner) verbose() bool {
	_, reporter := ginkgo.GinkgoConfiguration()
	return pl.opts.Verbose || reporter.Verbose || reporter.VeryVerbose
}

func (pl *planner) ginkgoConfig() (types.SuiteConfig, types.ReporterConfig) {
	suite, reporter := ginkgo.GinkgoConfiguration()
	suite.RandomSeed = pl.seed
	if suite.FlakeAttempts > 0 {
		slog.Warn("--ginkgo.flake-attempts is ignored: checks are never retried, because a retry could hide a failure")
		suite.FlakeAttempts = 0
	}
	ids := strings.Join(pl.selection(), " || ")
	if suite.LabelFilter != "" { // given by -ginkgo.label-filter
		ids = "(" + suite.LabelFilter + ") && (" + ids + ")"
	}
	suite.LabelFilter = "(" + ids + ") || " + verdictLabel
	suite.Timeout = 0 // the ginkgo command always passes one, and its default is too short for some profiles
	reporter.NoColor = true
	reporter.Succinct = !reporter.Verbose && !reporter.VeryVerbose
	return suite, reporter
}

// timeFor returns the time available for the checks, given the optional deadline of "go test" or of the context.
func timeFor(deadline time.Time, limited bool) time.Duration {
	if !limited {
		return longestRun
	}
	left := time.Until(deadline)
	return min(max(left-reserve, min(left/2, time.Minute)), longestRun)
}

// quiet keeps Ginkgo from failing the test. Only the verdict does that, and a failed SHOULD check must not.
type quiet struct{}

func (quiet) Fail() {}

// Evaluate runs the checks that opts selects, writes the report and returns it. Unlike [Test], it does not start Ginkgo,
// so a process can call it several times, also from a Ginkgo spec. Canceling ctx undoes the faults and ends the run.
//
// In a test, use package vaulttest, which also deploys the Vault.
func Evaluate(ctx context.Context, opts conformance.Options, clients Clients) (*report.Report, error) {
	return (&suite{clients: clients, limit: ctx, setUp: (*runner).setUp}).evaluate(ctx, opts)
}

// TimeoutFor returns the shortest timeout with which a run can spend the given time on its checks and then clean up.
func TimeoutFor(checks time.Duration) time.Duration { return checks + reserve }

func (u *suite) evaluate(ctx context.Context, opts conformance.Options) (*report.Report, error) {
	if opts.List || opts.DryRun {
		return nil, errors.New("the options List and DryRun produce no report: use --list or --dry-run")
	}
	u.execute(ctx, opts, u.runInOrder)
	if u.err != nil {
		return nil, u.err
	}
	return report.Load(u.runner.recorder.dir)
}

// runInOrder runs the selected checks in the order of their specs.
func (u *suite) runInOrder(ctx context.Context) {
	if !u.ready {
		return
	}
	s := u.runner
	checks := slices.DeleteFunc(inRunOrder(s.plan.seed), func(c registered) bool { return !s.plan.selects(c.Check.ID) })
	s.schedule(checks)
	spec, cancel := withSpecTimeout(parallelSpec{ctx}, time.Until(u.deadline))
	defer cancel()
	for _, c := range checks {
		u.reached.Store(c.Check.ID, true)
		undo := &cleanUps{ctx: context.WithoutCancel(ctx)}
		s.runInSpec(spec, c, undo)
		undo.run()
		if spec.Err() != nil {
			s.results.interrupt(context.Cause(spec).Error())
			return
		}
	}
}

// forwardHangup ensures that only the first SIGHUP is forwarded.
var forwardHangup sync.Once

// NotifyContext returns a context that is canceled by SIGINT or SIGTERM, for a program that must clean up before it
// exits. SIGHUP is treated as SIGTERM unless it is ignored, as under nohup. A write to a closed pipe returns an
// error instead of killing the process, because an interrupt also stops the pipe's reader.
func NotifyContext(parent context.Context) (ctx context.Context, stop context.CancelFunc) {
	ctx, cancel := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	brokenPipes, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE) // not signal.Ignore, which child processes would inherit
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(hangups, syscall.SIGHUP)
	}
	go func() {
		select {
		case <-hangups:
			forwardHangup.Do(terminate)
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel()
		signal.Stop(brokenPipes)
		signal.Stop(hangups)
	}
}

// terminate sends SIGTERM to this process, because Ginkgo does not handle SIGHUP. Call it only once: both the shell
// and the kernel report a closed terminal, and a second signal makes Ginkgo skip the deferred cleanup.
func terminate() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Signal(syscall.SIGTERM)
	}
	if err != nil {
		slog.Warn("the terminal was closed, but the run could not be stopped", "reason", err.Error())
	}
}
