package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// argument is a flag on the command line.
type argument struct {
	name, value string
	hasValue    bool
}

// normalize rewrites a command line to the form "COMMAND... --flag=value... -- ARG...". A flag may take one dash,
// and pflag would read -namespace as -n amespace.
func normalize(root *cobra.Command, args []string) ([]string, error) {
	cmd := root
	var path, positional []string
	var flags []argument
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		switch {
		case word == "--" && len(args) == 0:
			continue
		case word == "--":
			word, args = args[0], args[1:]
		case len(word) > 1 && word[0] == '-':
			arg, rest, err := readFlag(cmd, word, args)
			if err != nil {
				return nil, err
			}
			flags, args = append(flags, arg), rest
			continue
		}
		switch {
		case cmd.Name() == pauseDuringName: // the rest belongs to another program
			positional, args = append([]string{word}, args...), nil
		case !cmd.HasSubCommands():
			positional = append(positional, word)
		case child(cmd, word) == nil:
			return nil, usageErrorf("unknown command %q for %q%s", word, cmd.CommandPath(), commandHint(cmd, word))
		default:
			cmd, path = child(cmd, word), append(path, word)
		}
	}
	for i, arg := range flags {
		f := lookupFlag(cmd, arg.name)
		switch {
		case f == nil:
			return nil, unknownFlag(cmd, arg.name)
		case dropsAFile(f, arg, flags[:i]):
			return nil, usageErrorf("--%s takes one file, but was given twice: combine the files", f.Name)
		case arg.hasValue:
			path = append(path, "--"+f.Name+"="+arg.value)
		default:
			path = append(path, "--"+f.Name)
		}
	}
	return slices.Concat(path, []string{"--"}, positional), nil
}

// dropsAFile reports whether arg would replace the file of an earlier argument.
func dropsAFile(f *pflag.Flag, arg argument, earlier []argument) bool {
	_, repeatable := f.Value.(pflag.SliceValue)
	isFile := slices.Contains([]string{"accepted", "budgets", "changes", "keys-file", "profiles", "target"}, f.Name)
	return isFile && !repeatable && slices.ContainsFunc(earlier, func(other argument) bool {
		return other.name == arg.name && other.value != "" && other.value != arg.value
	})
}

// readFlag reads the flag in word, and takes its value from rest if it requires one.
func readFlag(cmd *cobra.Command, word string, rest []string) (arg argument, _ []string, _ error) {
	arg.name, arg.value, arg.hasValue = strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
	// A flag may precede the command that defines it.
	var f *pflag.Flag
	for _, candidate := range allCommands(cmd) {
		f = lookupFlag(candidate, arg.name)
		if f != nil {
			break
		}
	}
	switch {
	case f == nil && word == "-o"+string(formatJSON): // kubectl's spelling; any other attached value is more likely a typo
		return argument{"o", string(formatJSON), true}, rest, nil
	case f == nil:
		return arg, nil, unknownFlag(cmd, arg.name)
	case arg.hasValue || f.NoOptDefVal != "":
		return arg, rest, nil
	case len(rest) == 0:
		return arg, nil, usageErrorf("--%s requires a value%s", f.Name, seeHelp(cmd))
	}
	return argument{arg.name, rest[0], true}, rest[1:], nil
}

// lookupFlag finds a flag that cmd accepts by its name or its shorthand.
func lookupFlag(cmd *cobra.Command, name string) *pflag.Flag {
	cmd.InitDefaultHelpFlag() // also merges the inherited flags into cmd.Flags()
	f := cmd.Flags().Lookup(name)
	if f == nil && len(name) == 1 {
		f = cmd.Flags().ShorthandLookup(name)
	}
	return f
}

func unknownFlag(cmd *cobra.Command, name string) error {
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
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

// commandHint is hint for a command. It also recognizes a profile, and a subcommand without its parent.
func commandHint(parent *cobra.Command, word string) string {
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
