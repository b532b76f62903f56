package run

import (
	"errors"
	"flag"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// lateFlags is the flag that registers the flags of a run when it is parsed.
const lateFlags = "vaultproof.flags"

// With "go test . -args -kubeconfig FILE", package testing parses the flags before any test runs, so the flags of a run
// must be registered by then, even without a TestMain. Registering them in init would conflict with the importing
// program: its package variables, such as flag.String("namespace", …), are initialized after its imports, and package
// flag panics on a duplicate name. Instead, init prepends one flag to the command line. That flag registers the others
// when it is parsed, after all packages are initialized.
//
// This happens only in a test binary that receives a flag of a run or a help flag. Importing this package has no other
// effect on a program.
func init() {
	if testing.Testing() && len(os.Args) > 1 && slices.ContainsFunc(os.Args[1:], isForRun) {
		flag.BoolFunc(lateFlags, "internal: registers the vaultproof flags; added automatically", func(string) error {
			os.Args = slices.DeleteFunc(slices.Clone(os.Args), func(arg string) bool { return arg == "-"+lateFlags })
			RegisterFlags()
			return nil
		})
		os.Args = slices.Insert(slices.Clone(os.Args), 1, "-"+lateFlags)
	}
}

// isForRun reports whether an argument is a flag of a run or a help flag.
func isForRun(arg string) bool {
	name, isFlag := strings.CutPrefix(arg, "-")
	name, _, _ = strings.Cut(strings.TrimPrefix(name, "-"), "=")
	named := func(f *runFlag) bool { return f.name == name }
	return isFlag && (name == "h" || name == "help" || slices.ContainsFunc(NewFlags().all, named))
}

// processStart is slightly before "go test" starts its timer.
var processStart = time.Now()

// goTest provides the deadline of "go test -timeout" to specs, which have no testing.T.
type goTest struct{}

func (goTest) Deadline() (time.Time, bool) { return TestDeadline() }

// TestDeadline returns when "go test -timeout" stops this process, if it does.
func TestDeadline() (time.Time, bool) {
	var timeout time.Duration
	if f := flag.Lookup("test.timeout"); f != nil {
		timeout, _ = time.ParseDuration(f.Value.String())
	}
	for _, arg := range os.Args {
		if value, found := strings.CutPrefix(arg, "-test.timeout="); found && !flag.Parsed() { // in TestMain
			timeout, _ = time.ParseDuration(value)
		}
	}
	return processStart.Add(timeout), timeout > 0
}

// DisableTestCache keeps "go test" from replaying a verdict about a cluster that may have changed. The go command
// caches a result only if it can read the test's log of inputs. Package testing has no API for this.
func DisableTestCache() {
	if f := flag.Lookup("test.testlogfile"); f != nil && f.Value.String() != "" {
		if err := os.Remove(f.Value.String()); err != nil && !errors.Is(err, os.ErrNotExist) {
			slog.Warn("go test may cache this result: pass -count=1", "reason", err.Error())
		}
	}
}
