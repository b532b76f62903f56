package vaulttest

import (
	"cmp"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// lateFlag registers the flags of Start when it is parsed.
const lateFlag = "vaulttest.flags"

// setupFlags has the values of the flags of Start.
var setupFlags Options

// The flags are registered as late as those of package conformance, and for the same reason: a test may define one of
// these names itself, and package flag panics on a duplicate.
func init() {
	if !testing.Testing() || len(os.Args) < 2 || !slices.ContainsFunc(os.Args[1:], isSetupFlag) {
		return
	}
	flag.BoolFunc(lateFlag, "internal: registers the flags of vaulttest.Start; added automatically", func(string) error {
		os.Args = slices.DeleteFunc(slices.Clone(os.Args), func(arg string) bool { return arg == "-"+lateFlag })
		setupFlagSet().VisitAll(func(f *flag.Flag) {
			if flag.Lookup(f.Name) == nil { // otherwise it keeps the meaning that the test gave it
				flag.Var(f.Value, f.Name, f.Usage)
			}
		})
		return nil
	})
	os.Args = slices.Insert(slices.Clone(os.Args), 1, "-"+lateFlag)
}

func setupFlagSet() *flag.FlagSet {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.StringVar(&setupFlags.VaultVersion, "vault-version", "", "`VERSION` of Vault to deploy, such as 1.21.4")
	set.StringVar((*string)(&setupFlags.Seal), "seal", "", "`SEAL` of the hardened stack: shamir, or gcpckms on kind")
	set.StringVar(&setupFlags.Manifests, "manifests", "",
		"`PATH` of rendered manifests to run on kind instead of the hardened stack")
	set.BoolVar(&setupFlags.Keep, "keep-cluster", false, "leave the kind cluster running for the next test")
	return set
}

// isSetupFlag reports whether an argument is one of those flags, or a help flag.
func isSetupFlag(arg string) bool {
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return strings.HasPrefix(arg, "-") && (name == "h" || name == "help" || setupFlagSet().Lookup(name) != nil)
}

// parseSetupFlags is for a caller in TestMain, where package testing has not parsed the command line yet.
func parseSetupFlags() {
	if flag.Lookup(lateFlag) != nil && !flag.Parsed() {
		flag.Parse()
	}
}

// withFlags returns the options with the flags' values for those that are not set.
func (o Options) withFlags() Options {
	o.VaultVersion = cmp.Or(o.VaultVersion, setupFlags.VaultVersion)
	o.Seal = cmp.Or(o.Seal, setupFlags.Seal)
	o.Manifests = cmp.Or(o.Manifests, setupFlags.Manifests)
	o.Keep = o.Keep || setupFlags.Keep
	return o
}
