package conformance

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ErrNotAsked means that the process received no flag of a run, so it was
// most likely started to run unit tests.
var ErrNotAsked = errors.New("no cluster was given: run with -args --kubeconfig FILE --profile PROFILE")

// RegisterFlags adds the flags of a run, and those of Ginkgo, to set. If set already has a flag of the
// same name, the run uses the value of that flag. OptionsFrom reads the flags after they are parsed.
// Tests do not need to call it: their command line accepts the flags.
func RegisterFlags(set *flag.FlagSet) {
	registerFlags(set, DefaultOptions())
	flag.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "ginkgo.") && set.Lookup(f.Name) == nil {
			set.Var(f.Value, f.Name, f.Usage) // the value is Ginkgo's own variable
		}
	})
}

func registerFlags(set *flag.FlagSet, defaults Options) {
	defaults.Profile = defaults.profile()
	for _, f := range defaults.flags() {
		// Another library may have defined the name: controller-runtime registers -kubeconfig.
		if set.Lookup(f.name) == nil {
			set.Var(f.value(), f.name, f.usage)
		}
	}
}

// OptionsFromFlags reads the options from the command line. It returns ErrNotAsked if no flag of a run
// was given, so that unit tests never inject faults just because $KUBECONFIG is set.
//
// If the program defines a flag with the name of a flag of a run, the run uses the value of that flag.
func OptionsFromFlags() (Options, error) {
	registerFlags(flag.CommandLine, DefaultOptions())
	return optionsFrom(flag.CommandLine)
}

func optionsFrom(set *flag.FlagSet) (Options, error) {
	if set.NArg() == 0 && !runRequested(set) {
		return DefaultOptions(), ErrNotAsked
	}
	return OptionsFrom(set)
}

// OptionsFrom reads the options from a parsed flag set to which RegisterFlags added the flags.
func OptionsFrom(set *flag.FlagSet) (Options, error) {
	o := DefaultOptions()
	// Package flag stops at the first argument that is not a flag, and would silently drop the rest.
	if set.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q, after which no flag was read: "+
			"remove it, or check the value of the flag before it", set.Arg(0))
	}
	err := bounded.RefuseEmptyFlags(set, selectingFlags...)
	if err != nil {
		return o, err
	}
	for _, f := range o.flags() {
		given := set.Lookup(f.name)
		if given == nil || f.ownOnly && !definedHere(given) {
			continue
		}
		if err := f.parse(given.Value.String()); err != nil {
			return o, fmt.Errorf("invalid --%s %q: %w", f.name, given.Value, err)
		}
	}
	hasProfile := false
	set.Visit(func(f *flag.Flag) { hasProfile = hasProfile || f.Name == "profile" })
	o.listProfile = o.List && hasProfile
	if !hasProfile && o.Profile == DefaultProfile {
		o.Profile = ""
	}
	o.Login = target.LoginFromEnv()
	return o, o.validate()
}

// selectingFlags select the cluster, the Vault, the checks or what a pass requires. Omitting one has a meaning of its own.
var selectingFlags = strings.Fields(
	"kubeconfig context namespace target tenant-kubeconfig profile profiles run-checks baseline budgets evidence key")

// commonFlags are flags that other libraries for Kubernetes have as well, with the same meaning.
var commonFlags = []string{"kubeconfig", "context", "namespace"}

// runRequested reports whether a flag of a run was given. A flag that the program defines under the same name, such as
// a -seed for its own tests, does not request a run.
func runRequested(set *flag.FlagSet) (given bool) {
	set.Visit(func(f *flag.Flag) { given = given || definedHere(f) || slices.Contains(commonFlags, f.Name) })
	return given
}
