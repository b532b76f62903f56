package cli

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// globalFlags were released as flags of every command, so every command still accepts them. The help shows each
// one only for the commands that use it. A new flag does not belong here.
var globalFlags = strings.Fields(`artifacts break-glass changes cluster context custody-endpoint digest disks engine evidence images json junit
	key kubeconfig kubernetes-version namespace registry target to token-file twin vault-version write`)

// silentFlags cause no warning where they are unused: the Makefile and scripts pass them to every command.
var silentFlags = strings.Fields(`artifacts cluster images registry v verbose arch kind lock only`)

// targetFlags select a cluster or a Vault.
var targetFlags = []string{"kubeconfig", "context", "namespace", "target"}

// harmlessCommands may ignore targetFlags: they change no cluster, or only undo what interrupted runs left there.
var harmlessCommands = strings.Fields(`explain images kubeconfig pause-during recover rejudge tenant-kubeconfig terraform verify version`)

// acceptGlobalFlags makes every command inherit a hidden copy of globalFlags.
func acceptGlobalFlags(root *cobra.Command) {
	commands := allCommands(root)[1:]
	for _, name := range globalFlags {
		user := commands[slices.IndexFunc(commands, func(cmd *cobra.Command) bool { return cmd.Flags().Lookup(name) != nil })]
		inheritHidden(root, user.Flags().Lookup(name))
	}
}

func inheritHidden(parent *cobra.Command, f *pflag.Flag) {
	hidden := *f
	hidden.Hidden = true
	parent.PersistentFlags().AddFlag(&hidden)
}

// acceptFormerName keeps the released name of a renamed flag working, without showing it in the help.
func acceptFormerName(flags *pflag.FlagSet, name, former string) {
	f := flags.Lookup(name)
	flags.AddFlag(&pflag.Flag{Name: former, Hidden: true, Usage: f.Usage, Value: f.Value, DefValue: f.DefValue, NoOptDefVal: f.NoOptDefVal})
}

// uses reports whether a command reads a flag, rather than only accepting it.
func uses(cmd *cobra.Command, name string) bool {
	return cmd.LocalNonPersistentFlags().Lookup(name) != nil
}

// checkIgnoredFlags warns about flags that the command does not use. It fails if the command would therefore work on
// a different cluster or Vault than the user intended.
func (c *Call) checkIgnoredFlags() (err error) {
	name := commandName(c.cmd)
	group, _, _ := strings.Cut(name, " ")
	c.cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Changed || f.Value.String() == f.DefValue || slices.Contains(silentFlags, f.Name) || err != nil {
			return
		}
		var users []string
		for _, cmd := range allCommands(c.cmd.Root()) {
			if uses(cmd, f.Name) {
				users = append(users, commandName(cmd))
			}
		}
		applies := "it applies to " + strings.Join(users, ", ")
		if slices.Contains(targetFlags, f.Name) && !slices.Contains(harmlessCommands, group) {
			err = usageErrorf("%s does not use --%s and would work on a different cluster or Vault than you intend: omit the flag (%s)", name, f.Name, applies)
			return
		}
		slog.Warn(fmt.Sprintf("--%s is ignored: %s does not use it (%s)", f.Name, name, applies))
	})
	return err
}
