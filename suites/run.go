package suites

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/gotest"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/switches"
)

// Main runs the tests and returns the exit code of the verdict, so that the compiled test binary can
// gate a release. ("go test" itself turns every nonzero code into 1.) Call it from TestMain:
//
//	func TestMain(m *testing.M) { os.Exit(suites.Main(m)) }
func Main(m *testing.M) int {
	code := run.Main(m)
	if gotest.StartFailed && code != 0 {
		// An invalid flag is not a verdict about Vault.
		return report.ExitCode(report.Infrastructure)
	}
	return code
}

// Run runs the registered checks, including those of the importing program, against the Vault that
// the flags of the test binary select. It fails t unless the verdict is certified, and skips t if
// no flag of a run is given and no Ginkgo filter selects a check. A process can call it only once:
//
//	func TestVault(t *testing.T) { suites.Run(t) }
//
//	go test . -v -timeout 0 -args --kubeconfig FILE --profile smoke
//
// The test accepts the flags of `vaultproof certify`, except -n, --output and those that set up kind. If your program
// defines one of them, the suites use its value. Pass absolute paths, because a test runs in its package's directory,
// and -v, or go test hides the output.
//
// Outside the kind cluster, the test requires --profile. Without --kubeconfig or --context, it uses $KUBECONFIG, or in a
// pod its ServiceAccount, and disrupts that cluster only with --yes or after a prompt.
func Run(t *testing.T) {
	t.Helper()
	opts, err := cmdline.TestOptions(flag.CommandLine)
	config, _ := ginkgo.GinkgoConfiguration()
	if errors.Is(err, cmdline.ErrNotAsked) {
		opts.RunChecks = []string{"*"} // a dry run prints the entire catalog
		switch {
		case config.DryRun:
			err = nil
		case filtersSelectChecks(opts):
			err = errors.New("no cluster is selected, so no check ran. " +
				"To test the Vault in a cluster, run one of these commands in the module's root directory:" +
				gotest.Commands(".", "--context NAME", gotest.Filters()))
		default:
			t.Skip(err)
		}
	}
	gotest.StartFailed = true
	var clients run.Clients
	if err == nil && !opts.List && !config.DryRun {
		clients, err = switches.Connect(t.Context(), opts)
		if warning := deadlineWarning(t.Deadline()); warning != "" {
			slog.Warn(warning)
		}
	}
	if err != nil {
		run.PublishFailedStart(t.Context(), opts, err)
		t.Fatal(err)
	}
	gotest.StartFailed = false
	run.Test(t, opts, clients)
}

// filtersSelectChecks is false for a filter that is meant for the other specs of a user's module.
func filtersSelectChecks(opts conformance.Options) bool {
	if len(gotest.Filters()) == 0 {
		return false
	}
	selected, err := run.SelectedByFilters(opts)
	return err != nil || len(selected) > 0
}

// Specs adds all registered checks to your Ginkgo suite. Call it at the top level, or in a container
// that is not Ordered. It calls options once, before the first check, so options can use the results of BeforeSuite.
// As with [Run], a cluster other than kind requires a Profile, and one that the options do not name requires consent.
// A Ginkgo filter on the labels or the description of your RunSpecs makes the checks run one at a time.
//
// Each check is one It. Inconclusive checks and accepted findings appear as skipped. Loggers and signals are left to
// the caller, so call controller-runtime's log.SetLogger. go test never caches the result.
//
// Ginkgo's flags have these effects, also with [Run]:
//   - --label-filter, --focus, --skip, --focus-file and --skip-file narrow the profile, and the run then certifies
//     nothing. The labels are vaultproof and the check's ID, level, area, kind and profile:NAME.
//   - --json-report and --junit-report include the steps. The JSON entry vaultproof has the outcome, duration and
//     measurements.
//   - --fail-fast, --timeout and Ctrl-C stop the run, undo its faults and write the report. Ginkgo's timeout, one hour
//     by default, does not apply to Run. A run also stops up to 5.5 minutes before the -timeout of go test.
//   - --flake-attempts never repeats a check.
func Specs(options func() conformance.Options) bool {
	return run.Specs(func() (conformance.Options, run.Clients) {
		opts := options()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		clients, err := switches.Connect(ctx, opts)
		if err != nil {
			run.PublishFailedStart(ctx, opts, err)
			ginkgo.Fail(bounded.Printable(err.Error()))
		}
		return opts, clients
	})
}

// deadlineWarning warns about a deadline, which a run that injects faults is likely to miss.
func deadlineWarning(deadline time.Time, limited bool) string {
	if !limited {
		return ""
	}
	return fmt.Sprintf("go test will stop this run in %s, which may be too early for a verdict: disable the limit with -timeout 0",
		time.Until(deadline).Round(time.Second))
}
