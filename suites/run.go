package suites

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// refused is set once a run was asked for that could not begin, for Main.
var refused bool

// Main runs the tests of a program that looks at a Vault, and returns its exit code: that of
// the verdict, so that the compiled program can gate a release. ("go test" itself makes 1 of
// any that is not 0.) Call it from TestMain:
//
//	func TestMain(m *testing.M) { os.Exit(suites.Main(m)) }
func Main(m *testing.M) int {
	code := conformance.Main(m)
	if refused && code != 0 {
		// A mistake in a flag says nothing about Vault.
		return report.ExitCode(report.Infrastructure)
	}
	return code
}

// Run runs every check that is compiled in, those of the importing program included, against
// the Vault that the flags of the test binary name, and fails t unless the verdict is
// certified. Without such flags it skips t. A process can call it once:
//
//	func TestVault(t *testing.T) { suites.Run(t) }
//
//	go test . -v -timeout 0 -args -kubeconfig FILE -profile certify
func Run(t *testing.T) {
	t.Helper()
	opts, err := conformance.OptionsFromFlags()
	if errors.Is(err, conformance.ErrNotAsked) {
		t.Skip(err)
	}
	refused = true
	if err != nil {
		t.Fatal(err)
	}
	if !opts.List {
		if err := Connect(t.Context(), &opts); err != nil {
			t.Fatal(err)
		}
		if warning := shortOfTime(t.Deadline()); warning != "" {
			slog.Warn(warning)
		}
		if warning := notChosen(flag.CommandLine, opts); warning != "" {
			slog.Warn(warning)
		}
	}
	refused = false
	conformance.Run(t, opts)
}

// notChosen tells whoever named no profile what the default does to a Vault that has clients.
func notChosen(set *flag.FlagSet, opts conformance.Options) string {
	chosen := opts.Power != nil || opts.DryRun || len(opts.RunChecks) > 0 // on the kind cluster nobody is hurt
	set.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "profile" })
	if chosen {
		return ""
	}
	return "no -profile was given, so every fault is injected, and all clients of this Vault will have outages: if that is not meant, end this run now (Ctrl-C) and take -profile smoke"
}

// shortOfTime tells of a deadline, which a run that injects faults is likely to miss.
func shortOfTime(deadline time.Time, limited bool) string {
	if !limited {
		return ""
	}
	return fmt.Sprintf("go test ends this run in %s, which may be too early for a verdict: give it all its time with -timeout 0",
		time.Until(deadline).Round(time.Second))
}
