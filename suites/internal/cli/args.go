package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// oneDash matches what pflag would read as a short flag with its value, such as -no-secrets as -n o-secrets.
var oneDash = regexp.MustCompile(`^-[a-z][\w-]+`)

// commandFirst moves the command before its flags, and refuses the mistakes that cobra would accept. On its own, cobra
// takes the command in "--yes certify" for the flag's value.
func commandFirst(root *cobra.Command, args []string) ([]string, error) {
	for _, word := range args {
		if word == "--" || word == pauseDuringName {
			break
		}
		if name := oneDash.FindString(word); name != "" && word != "-ojson" {
			return nil, usageErrorf("invalid flag %s: a flag of several letters takes two dashes, as in -%[1]s", name)
		}
	}
	cmd, rest := root, slices.Clone(args)
	for cmd.HasSubCommands() {
		flags := flagsBelow(cmd)
		flags.SetInterspersed(false)
		if err := flags.ParseAll(rest, func(*pflag.Flag, string) error { return nil }); err != nil { // sets no value
			return nil, flagError(cmd, err)
		}
		if flags.NArg() == 0 {
			break
		}
		word, at := flags.Arg(0), len(rest)-flags.NArg()
		if child(cmd, word) == nil {
			return nil, usageErrorf("unknown command %q for %q%s", word, cmd.CommandPath(), commandHint(cmd, word))
		}
		cmd, rest = child(cmd, word), slices.Delete(rest, at, at+1)
	}
	return append(strings.Fields(cmd.CommandPath())[1:], rest...), nil
}

// flagsBelow returns the flags of a command and of those below it.
func flagsBelow(cmd *cobra.Command) *pflag.FlagSet {
	cmd.InitDefaultHelpFlag() // also merges the inherited flags into Flags
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, one := range allCommands(cmd) {
		flags.AddFlagSet(one.Flags())
	}
	return flags
}

// flagError turns an error of pflag into one that suggests what to do.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return unknownFlag(cmd, unknown.GetSpecifiedName())
	}
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return usageErrorf("--%s requires a value%s", missing.GetFlag().Name, seeHelp(cmd))
	}
	return usageErrorf("%v%s", err, seeHelp(cmd))
}

func unknownFlag(cmd *cobra.Command, name string) error {
	var names []string
	flagsBelow(cmd).VisitAll(func(f *pflag.Flag) {
		if !f.Hidden || !cmd.HasParent() {
			names = append(names, f.Name)
		}
	})
	dashes := "--"
	if len(name) == 1 {
		dashes, names = "-", nil
	}
	return usageErrorf("unknown flag %s%s for %q%s", dashes, name, cmd.CommandPath(), hint(cmd, "--", name, names))
}

func subcommandNames(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			names = append(names, sub.Name())
		}
	}
	return names
}

// replacements has what replaces each removed command.
var replacements = map[string]string{
	"check":    "gate --check-only",
	"rehearse": "gate (for a new version), gate --rollout (for --manifests) or drill (for a backup)",
}

// commandHint is hint for a command. It also recognizes a removed one, a profile, and a subcommand without its parent.
func commandHint(parent *cobra.Command, word string) string {
	if replacement := replacements[word]; replacement != "" {
		return ": did you mean " + replacement + "?"
	}
	for _, cmd := range allCommands(parent)[1:] {
		if cmd.Name() == word {
			return ": did you mean " + commandName(cmd) + "?"
		}
	}
	if !parent.HasParent() && slices.Contains(profileNames(), word) {
		return ": did you mean certify --profile " + word + "?"
	}
	return hint(parent, "", word, subcommandNames(parent))
}

// hint ends an error message with the candidates that resemble a mistyped word, or else with a reference to the help.
func hint(cmd *cobra.Command, prefix, word string, candidates []string) string {
	if matches := similar(word, candidates, 2); len(matches) > 0 {
		return ": did you mean " + prefix + strings.Join(matches, " or "+prefix) + "?"
	}
	return seeHelp(cmd)
}

// similar returns the closest candidates within an edit distance, and those that begin with word.
func similar(word string, candidates []string, distance int) (matches []string) {
	var index cobra.Command // cobra exposes its matching only for commands
	for _, name := range candidates {
		index.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	for ; word != "" && len(matches) == 0 && index.SuggestionsMinimumDistance <= distance; index.SuggestionsMinimumDistance++ {
		matches = index.SuggestionsFor(word)
	}
	return matches
}

func seeHelp(cmd *cobra.Command) string {
	return fmt.Sprintf(" (see '%s --help')", cmd.CommandPath())
}

func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return usageErrorf("unexpected argument %q: %s accepts only flags%s", args[0], commandName(cmd), seeHelp(cmd))
}

// oneArg requires exactly one argument.
func oneArg(what, example string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			return nil
		}
		return usageErrorf("%s requires exactly one %s, got %d: for example, %s %s", commandName(cmd), what, len(args), cmd.CommandPath(), example)
	}
}

// requireSubcommand is the action of a command that only groups others.
func requireSubcommand(cmd *cobra.Command, _ []string) error {
	return usageErrorf("%s requires one of: %s%s", commandName(cmd), strings.Join(subcommandNames(cmd), ", "), seeHelp(cmd))
}
