package cmdline

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// ErrNotAsked means that the process received no flag of a run, so it was most likely started to run unit tests.
var ErrNotAsked = errors.New("no cluster was given: run with -args --kubeconfig FILE --profile PROFILE")

// Register adds the flags of a job to those of a test, except those that the program defines itself. Only a test that
// looks at a flag before it is parsed needs to call it.
func Register(set *flag.FlagSet, job Job) {
	for _, f := range New(new(Values)).All {
		// Another library may have defined the name: controller-runtime registers -kubeconfig.
		if f.TakenBy(job) && set.Lookup(f.Name) == nil {
			set.Var(f, f.Name, f.Usage)
		}
	}
}

// TestOptions reads the options of a run from the flags of a test. It returns ErrNotAsked if no flag of a run was given,
// so that unit tests never inject faults just because $KUBECONFIG is set.
func TestOptions(set *flag.FlagSet) (conformance.Options, error) {
	Register(set, Suites)
	// Package flag stops at the first argument that is not a flag, and would silently drop the rest.
	if set.NArg() > 0 {
		return conformance.DefaultOptions(), fmt.Errorf("unexpected argument %q, after which no flag was read: "+
			"remove it, or check the value of the flag before it", set.Arg(0))
	}
	if !RunRequested(set) {
		return conformance.DefaultOptions(), ErrNotAsked
	}
	return read(set, Suites, new(Values)).Options(Suites)
}

// StartValues reads the flags of vaulttest.Start from the command line of a test.
func StartValues() (v Values) {
	if flag.Lookup(lateFlag(Start)) != nil && !flag.Parsed() { // in TestMain
		flag.Parse()
	}
	read(flag.CommandLine, Start, &v)
	return v
}

// read takes the values from the parsed flags of a test, because the program may have defined some of them itself.
func read(set *flag.FlagSet, job Job, v *Values) *Flags {
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	flags := New(v)
	for _, f := range flags.All {
		defined := set.Lookup(f.Name)
		if defined == nil || !f.TakenBy(job) || f.rules&unshared != 0 && !definedFor(job, defined) {
			continue
		}
		f.read(defined.Value.String())
		if given[f.Name] {
			f.given = []string{f.text}
		}
	}
	return flags
}

// definedFor reports whether this package defined a flag for a job, rather than the importing program for itself.
func definedFor(job Job, f *flag.Flag) bool {
	own, ok := f.Value.(*Flag)
	return ok && own.TakenBy(job)
}

// commonFlags are flags that other libraries for Kubernetes have as well, with the same meaning.
var commonFlags = []string{"kubeconfig", "context", "namespace"}

// RunRequested reports whether a flag of a run was given. A flag that the program defines under the same name, such as
// a -seed for its own tests, does not request a run.
func RunRequested(set *flag.FlagSet) (given bool) {
	set.Visit(func(f *flag.Flag) { given = given || definedFor(Suites, f) || slices.Contains(commonFlags, f.Name) })
	return given
}

func init() { RegisterLate(Suites) }

// RegisterLate is Register for an init function.
//
// With "go test . -args -kubeconfig FILE", package testing parses the flags before any test runs, so they must be
// registered by then, even without a TestMain. Registering them in init would conflict with the importing program: its
// package variables, such as flag.String("namespace", …), are initialized after its imports, and package flag panics on
// a duplicate name. Instead, RegisterLate prepends one flag to the command line. That flag registers the others when it
// is parsed, after all packages are initialized.
//
// This happens only in a test binary that receives a flag of the job or a help flag.
func RegisterLate(job Job) {
	if !testing.Testing() || len(os.Args) < 2 || !slices.ContainsFunc(os.Args[1:], job.takes) {
		return
	}
	name := lateFlag(job)
	flag.BoolFunc(name, "internal: registers the vaultproof flags; added automatically", func(string) error {
		os.Args = slices.DeleteFunc(slices.Clone(os.Args), func(arg string) bool { return arg == "-"+name })
		Register(flag.CommandLine, job)
		return nil
	})
	os.Args = slices.Insert(slices.Clone(os.Args), 1, "-"+name)
}

func lateFlag(job Job) string { return fmt.Sprintf("vaultproof.flags%d", job) }

// takes reports whether an argument is a flag of the job or a help flag.
func (job Job) takes(arg string) bool {
	name, isFlag := strings.CutPrefix(arg, "-")
	name, _, _ = strings.Cut(strings.TrimPrefix(name, "-"), "=")
	named := func(f *Flag) bool { return f.Name == name && f.TakenBy(job) }
	return isFlag && (name == "h" || name == "help" || slices.ContainsFunc(New(new(Values)).All, named))
}
