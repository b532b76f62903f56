package cli

import (
	"flag"
	"io"

	"github.com/spf13/pflag"
)

// Packages installer and bounded use flags of package flag. These
// functions let a flag.FlagSet and a pflag.FlagSet share their values.

// standardFlags returns a set that shares the named flags, which must take a value, with from.
func standardFlags(from *pflag.FlagSet, names ...string) *flag.FlagSet {
	set := flag.NewFlagSet("vaultproof", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, name := range names {
		f := from.Lookup(name)
		set.Var(f.Value, name, f.Usage)
	}
	return set
}

// addStandardFlags calls define, and adds the flags that it defines in set to flags.
func addStandardFlags(flags *pflag.FlagSet, set *flag.FlagSet, define func(*flag.FlagSet)) {
	before := map[string]bool{}
	set.VisitAll(func(f *flag.Flag) { before[f.Name] = true })
	define(set)
	set.VisitAll(func(f *flag.Flag) {
		if !before[f.Name] {
			added := pflag.PFlagFromGoFlag(f)
			added.Shorthand = "" // normalize resolves names of one letter
			flags.AddFlag(added)
		}
	})
}

// markGiven makes set.Visit report the flags that the command line changed, without setting their values again.
func markGiven(set *flag.FlagSet, parsed *pflag.FlagSet) {
	parsed.Visit(func(given *pflag.Flag) {
		f := set.Lookup(given.Name)
		if f != nil && f.Value.String() == given.Value.String() { // a command may have its own flag of that name
			value := f.Value
			f.Value = discardValue{value}
			_ = set.Set(f.Name, "") // discardValue cannot fail
			f.Value = value
		}
	})
}

type discardValue struct{ flag.Value }

func (discardValue) Set(string) error { return nil }
