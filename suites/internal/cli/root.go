package cli

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/images"
)

const rootHelp = `vaultproof tests whether HashiCorp Vault on Kubernetes is hardened and survives failures.
It runs checks, injects faults while clients write, and ends with a verdict and a report.

Select your own cluster with --context or --kubeconfig. Without either flag, commands work on a
local kind cluster that vaultproof creates, regardless of $KUBECONFIG. 'vaultproof cluster-down' deletes it.
If the kubeconfig has several contexts, a command that changes or creates anything requires --context.

Exit codes: 0 success or certified, 1 failure or not certified, 2 inconclusive or invalid
arguments, 3 infrastructure failure.`

// commandTree returns the root command.
func (c *Call) commandTree() *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:   "vaultproof",
		Short: "Test whether Vault on Kubernetes is hardened and survives failures",
		Long:  rootHelp,
		Example: `  # Audit your own Vault; only reads
  vaultproof audit --context production --token-file audit.token

  # Show the faults that a failover test would inject
  vaultproof failover --context staging --token-file failover.token --dry-run

  # Test an upgrade on a copy
  vaultproof gate --context staging --token-file gate.token --keys-file unseal.keys --to 2.0.4

  # Restore a backup into a copy
  vaultproof drill nightly.snap --context production --keys-file unseal.keys`,
		Args:          noArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version {
				return c.printVersion()
			}
			cmd.SetOut(c.stderr)
			return errors.Join(usageErrorf("a command is required"), cmd.Help())
		},
	}
	root.Flags().BoolVar(&version, "version", false, "print the version and exit")
	root.PersistentFlags().BoolVarP(&c.verbose, "verbose", "v", false, "print the log and all details, such as passed checks")
	root.SetOut(c.rawOut) // help and completion scripts contain no input
	root.SetErr(c.stderr)
	root.SetUsageTemplate(strings.NewReplacer(
		"Flags:\n{{.LocalFlags.FlagUsages ", "{{groupedFlags .LocalFlags ",
		"{{.InheritedFlags.FlagUsages ", "{{flagUsages .InheritedFlags ",
		"{{if .Runnable}}", "{{if and .Runnable .HasParent}}",
	).Replace(root.UsageTemplate()))
	root.SetFlagErrorFunc(flagError)

	addGroup(root, "Test a Vault:", c.auditCommand(), c.failoverCommand(), c.gateCommand(), c.drillCommand(),
		c.lintCommand(), c.certifyCommand())
	addGroup(root, "Prepare, inspect and upgrade a Vault:", c.setupCommand(), c.describeCommand(), c.leakscanCommand(),
		c.upgradeCommand(), c.recoverCommand())
	addGroup(root, "Work with results:", c.explainCommand(), c.historyCommand(), c.retrieveCommand(), c.rejudgeCommand(), c.verifyCommand())
	addGroup(root, "Deploy the hardened Vault to your cluster:", c.deployCommand(), c.migrateCommand(), c.removeCommand(), c.imagesCommand())
	root.AddCommand(c.versionCommand())
	for _, cmd := range slices.Concat(c.kindCommands(), c.plainCommands(), c.developerCommands()) {
		cmd.Hidden = true
		root.AddCommand(cmd)
	}
	c.acceptEnvironmentFlags(root)
	addHelpAndCompletion(root)
	return root
}

func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

// addHelpAndCompletion adds cobra's commands, and makes them fail on a mistake instead of exiting with 0.
func addHelpAndCompletion(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	child(root, "help").Args = func(_ *cobra.Command, topic []string) error {
		_, err := commandFirst(root, topic)
		return err
	}
	root.InitDefaultCompletionCmd()
	completion := child(root, "completion")
	completion.RunE = requireSubcommand
	for _, shell := range completion.Commands() {
		shell.Args = noArgs
	}
}

// acceptEnvironmentFlags makes every command accept the flags that select the local environment, so that the Makefile
// and scripts can pass them to all commands. The help shows each one only for the commands that use it.
func (c *Call) acceptEnvironmentFlags(root *cobra.Command) {
	for _, name := range []string{"artifacts", "cluster", "images", "registry"} {
		hidden := *c.shared.Lookup(name)
		hidden.Hidden = true
		root.PersistentFlags().AddFlag(&hidden)
	}
}

// uses reports whether a command reads a flag, rather than only accepting it.
func uses(cmd *cobra.Command, name string) bool {
	return cmd.LocalNonPersistentFlags().Lookup(name) != nil
}

// child returns the subcommand with this name, or nil.
func child(parent *cobra.Command, name string) *cobra.Command {
	for _, cmd := range parent.Commands() {
		if cmd.Name() == name {
			return cmd
		}
	}
	return nil
}

// allCommands returns cmd and every command below it.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}

// commandName is the path of a command without the program, such as "upgrade run".
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

func (c *Call) versionCommand() *cobra.Command {
	return c.use(&cobra.Command{
		Use:     "version",
		Short:   "Print the version of vaultproof",
		Example: "  vaultproof version -o json",
		Args:    noArgs,
		PreRunE: c.readFlags,
		RunE:    func(*cobra.Command, []string) error { return c.printVersion() },
	}, "output")
}

func (c *Call) printVersion() error {
	v := struct {
		Version           string `json:"version"`
		GoVersion         string `json:"goVersion"`
		Platform          string `json:"platform"`
		DefaultVault      string `json:"defaultVault"`
		DefaultKubernetes string `json:"defaultKubernetes"`
	}{images.OwnVersion, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, images.DefaultVault, images.DefaultKubernetes}
	if c.JSON {
		return printJSON(c.Out, v)
	}
	_, err := fmt.Fprintf(c.Out, "vaultproof %s (%s, %s)\nBy default, deploys Vault %s in your cluster, and Kubernetes %s on kind.\n", v.Version, v.GoVersion, v.Platform, v.DefaultVault, v.DefaultKubernetes)
	return err
}
