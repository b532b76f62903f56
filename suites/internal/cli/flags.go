package cli

import (
	"flag"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

const (
	helpWidth = 120
	// maxUngroupedFlags is the longest list of flags that is easier to read without headings.
	maxUngroupedFlags = 15
)

// The flags that select a cluster or a Vault, for the commands that are not jobs.
var (
	clusterFlags = []string{"kubeconfig", "context", "cluster"}
	vaultFlags   = []string{"namespace", "target", "keys-file", "custody-endpoint"}
	tokenFlags   = []string{"token-file", "token-from-env"}
	kindFlags    = []string{"cluster", "images", "registry"}
)

// flagSetOf converts the table of flags for cobra.
func flagSetOf(flags *cmdline.Flags) *pflag.FlagSet {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, f := range flags.All {
		set.AddFlag(pflag.PFlagFromGoFlag(&flag.Flag{Name: f.Name, Usage: f.Usage, Value: f}))
	}
	set.Lookup("namespace").Shorthand, set.Lookup("output").Shorthand = "n", "o"
	return set
}

// addFlags adds the flags of a job to its command, except those that the command already has.
func (c *Call) addFlags(cmd *cobra.Command, job cmdline.Job) *cobra.Command {
	for _, f := range c.flags.All {
		if f.TakenBy(job) && cmd.Flags().Lookup(f.Name) == nil {
			c.use(cmd, f.Name)
		}
	}
	return cmd
}

// use adds flags of the table to a command.
func (c *Call) use(cmd *cobra.Command, names ...string) *cobra.Command {
	for _, name := range names {
		cmd.Flags().AddFlag(c.shared.Lookup(name))
	}
	return cmd
}

// useAs adds a flag of the table to a command, with a description that fits this command.
func (c *Call) useAs(cmd *cobra.Command, name, usage string) {
	f := *c.shared.Lookup(name)
	f.Usage = usage
	cmd.Flags().AddFlag(&f)
}

// durationVar adds a command's own flag for a positive duration, whose default is the value of field.
func durationVar(flags *pflag.FlagSet, field *time.Duration, name, usage string) {
	flags.Func(name, usage, func(text string) (err error) {
		*field, err = cmdline.ParsePositive(text)
		return err
	})
	if *field != 0 {
		flags.Lookup(name).DefValue = field.String()
	}
}

func init() {
	cobra.AddTemplateFunc("groupedFlags", groupedFlags)
	cobra.AddTemplateFunc("flagUsages", flagUsages)
}

// flagUsages lists flags without the suffix [=true|false], which pflag adds to every Boolean flag. It hides the
// IsBoolFlag method of their values for that.
func flagUsages(flags *pflag.FlagSet) string {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	plain.SortFlags = false
	flags.VisitAll(func(f *pflag.Flag) {
		listed := *f
		if f.Value.Type() == "bool" {
			listed.Value = struct{ pflag.Value }{f.Value}
		}
		plain.AddFlag(&listed)
	})
	return plain.FlagUsagesWrapped(helpWidth)
}

// groupedFlags returns the help for a command's flags: first its own, then those of the table under their headings.
func groupedFlags(flags *pflag.FlagSet) string {
	var shown []*pflag.Flag
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			shown = append(shown, f)
		}
	})
	if len(shown) <= maxUngroupedFlags {
		return "Flags:\n" + flagUsages(flags)
	}
	slices.SortStableFunc(shown, func(a, b *pflag.Flag) int { return rowOf(a).Position - rowOf(b).Position })
	var sections []string
	section := pflag.NewFlagSet("", pflag.ContinueOnError)
	for i, f := range shown {
		section.SortFlags = false
		section.AddFlag(f)
		if i == len(shown)-1 || rowOf(shown[i+1]).Group != rowOf(f).Group {
			sections = append(sections, rowOf(f).Group+":\n"+flagUsages(section))
			section = pflag.NewFlagSet("", pflag.ContinueOnError)
		}
	}
	return strings.Join(sections, "\n")
}

// rowOf returns the place of a flag in the help.
func rowOf(f *pflag.Flag) *cmdline.Flag {
	if row, inTable := f.Value.(*cmdline.Flag); inTable {
		return row
	}
	return &cmdline.Flag{Group: "Flags", Position: -1}
}
