package run

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ErrNotAsked means that the process received no flag of a run, so it was
// most likely started to run unit tests.
var ErrNotAsked = errors.New("no cluster was given: run with -args --kubeconfig FILE --profile PROFILE")

// Flags are the flags of a run. Each parses its argument into a field of the options.
type Flags struct {
	opts conformance.Options
	all  []*runFlag
}

// NewFlags returns the flags with their defaults.
func NewFlags() *Flags {
	f := &Flags{opts: conformance.DefaultOptions()}
	f.opts.Profile = DefaultProfile // for the help
	f.all = flagsOf(&f.opts)
	return f
}

// AddTo adds the flags to those of a command, and hides Ginkgo's among them.
func (f *Flags) AddTo(set *pflag.FlagSet) {
	add := func(from *flag.Flag, hidden bool) {
		added := pflag.PFlagFromGoFlag(from)
		added.Hidden = hidden
		set.AddFlag(added)
	}
	for _, one := range f.all {
		add(&flag.Flag{Name: one.name, Usage: one.usage, Value: one}, false)
	}
	flag.VisitAll(func(one *flag.Flag) {
		if strings.HasPrefix(one.Name, "ginkgo.") {
			add(one, true) // the value is Ginkgo's own variable
		}
	})
}

// Options validates and returns the options, after a command has parsed its flags.
func (f *Flags) Options(parsed *pflag.FlagSet) (conformance.Options, error) {
	return f.options(func(one *runFlag) bool {
		given := parsed.Lookup(one.name)
		return given != nil && given.Changed && given.Value.String() == one.text // a command may have its own flag of that name
	})
}

func (f *Flags) options(isGiven func(*runFlag) bool) (conformance.Options, error) {
	o := f.opts
	given := map[string]string{}
	var invalid error
	for _, one := range f.all {
		if isGiven(one) {
			given[one.name] = one.text
		}
		invalid = cmp.Or(invalid, one.err)
	}
	if err := cmp.Or(bounded.RefuseEmptyFlags(given, selectingFlags...), invalid); err != nil {
		return o, err
	}
	_, hasProfile := given["profile"]
	o.ListProfile = o.List && hasProfile
	if !hasProfile && o.Profile == DefaultProfile {
		o.Profile = ""
	}
	o.Login = target.LoginFromEnv()
	return o, validateOptions(o)
}

// RegisterFlags adds the flags of a run to the command line of a test, except those that the program defines itself.
// Only a test that looks at a flag before it is parsed needs to call it.
func RegisterFlags() { registerFlags(flag.CommandLine) }

func registerFlags(set *flag.FlagSet) {
	for _, f := range NewFlags().all {
		// Another library may have defined the name: controller-runtime registers -kubeconfig.
		if set.Lookup(f.name) == nil {
			set.Var(f, f.name, f.usage)
		}
	}
}

// OptionsFromFlags reads the options from the command line of a test. It returns ErrNotAsked if no flag of a run
// was given, so that unit tests never inject faults just because $KUBECONFIG is set.
//
// If the program defines a flag with the name of a flag of a run, the run uses the value of that flag.
func OptionsFromFlags() (conformance.Options, error) {
	RegisterFlags()
	return optionsFrom(flag.CommandLine)
}

func optionsFrom(set *flag.FlagSet) (conformance.Options, error) {
	// Package flag stops at the first argument that is not a flag, and would silently drop the rest.
	if set.NArg() > 0 {
		return conformance.DefaultOptions(), fmt.Errorf("unexpected argument %q, after which no flag was read: "+
			"remove it, or check the value of the flag before it", set.Arg(0))
	}
	if !runRequested(set) {
		return conformance.DefaultOptions(), ErrNotAsked
	}
	flags := NewFlags()
	for _, f := range flags.all {
		if defined := set.Lookup(f.name); defined != nil && (!f.ownOnly || definedHere(defined)) {
			f.read(defined.Value.String())
		}
	}
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	return flags.options(func(f *runFlag) bool { return given[f.name] })
}

// selectingFlags select the cluster, the Vault, the checks or what a pass requires. Omitting one has a meaning of its own.
var selectingFlags = strings.Fields(
	"kubeconfig context namespace target tenant-kubeconfig profile profiles run-checks baseline budgets evidence key " +
		"faults prometheus expect-alerts stop-if")

// commonFlags are flags that other libraries for Kubernetes have as well, with the same meaning.
var commonFlags = []string{"kubeconfig", "context", "namespace"}

// runRequested reports whether a flag of a run was given. A flag that the program defines under the same name, such as
// a -seed for its own tests, does not request a run.
func runRequested(set *flag.FlagSet) (given bool) {
	set.Visit(func(f *flag.Flag) { given = given || definedHere(f) || slices.Contains(commonFlags, f.Name) })
	return given
}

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
