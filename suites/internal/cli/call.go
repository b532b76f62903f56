package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/go-logr/logr"
	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/klog/v2"

	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/console"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Call is one invocation of a command.
type Call struct {
	cmdline.Values
	Env *environment.Environment
	// Out is standard output. It escapes control characters and the commands of CI systems.
	Out io.Writer
	// Artifacts is the absolute path of the directory that stores the results of runs.
	Artifacts string
	// Registry, with an optional path, mirrors the images under their official names. Empty means the
	// official registries.
	Registry string

	// stderr is escaped like Out. rawOut is Out without escaping, for output that has its own.
	stderr, rawOut io.Writer
	// console writes logs and progress to stderr.
	console *console.Console
	// fill is nil without --fill.
	fill *fill.Plan
	// found holds the results of findVault.
	found []*target.Target
	// flags is the table of flags, and shared has them for cobra. options is what those of a run were set to.
	flags   *cmdline.Flags
	shared  *pflag.FlagSet
	options conformance.Options
	verbose bool
	// reportOut, if set, receives the report of a run that is a step of another command.
	reportOut io.Writer
	// signer signs the evidence of a gate, a drill or an upgrade. It is nil if that is unsigned.
	signer dsse.Signer
	// sandboxNamespace is set once the manifests have been read.
	sandboxNamespace string
	// published means that the outputs have received the command's report.
	published bool

	// cmd is the command that runs, args are its arguments, and line is the whole command line.
	cmd        *cobra.Command
	args, line []string
}

func newCall(stdout, stderr io.Writer) *Call {
	c := &Call{Out: escaped(stdout), stderr: escaped(stderr), rawOut: stdout}
	c.Kind.Cluster = cluster.DefaultName
	c.flags = cmdline.New(&c.Values)
	c.shared = flagSetOf(c.flags)
	return c
}

// givenFlags returns the values of the flags that the command line set, by name.
func (c *Call) givenFlags() map[string]string {
	given := map[string]string{}
	c.cmd.Flags().Visit(func(f *pflag.Flag) { given[f.Name] = f.Value.String() })
	return given
}

// action returns the RunE of a command that needs the options and the environment.
func (c *Call) action(do func(context.Context) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if err := c.readFlags(cmd, args); err != nil {
			return err
		}
		if err := c.requireContext(); err != nil {
			return err
		}
		c.Env, err = c.newEnvironment()
		if err != nil {
			return err
		}
		defer c.console.Close()
		defer c.logOut(cmd.Context())
		if err := c.usePatches(cmd.Context()); err != nil {
			return err
		}
		return c.withClusterCode(do(cmd.Context()))
	}
}

func (c *Call) newEnvironment() (*environment.Environment, error) {
	return environment.New(environment.Options{
		Cluster: c.Kind.Cluster, Images: c.Kind.Images, VaultVersion: c.Kind.VaultVersion, KubernetesVersion: c.Kind.KubernetesVersion,
		Registry: c.Registry, Artifacts: c.Artifacts, Kubeconfig: c.options.Kubeconfig, Context: c.options.Context,
		Log: slog.Default(), Progress: c.console.Progress(), Notices: c.console.Notices(), Phases: c.console,
		Startup: lint.Startup{}, Gates: run.LintGates{}, Seal: stack.Seal(c.Kind.Seal),
	})
}

// readFlags sets up logging, reads the shared flags and applies the guards.
func (c *Call) readFlags(cmd *cobra.Command, args []string) (err error) {
	c.cmd, c.args = cmd, args
	// client-go logs errors that it also returns, and some that are harmless, such as the end of a canceled stream.
	klog.SetLogger(logr.Discard())
	c.options, err = c.flags.Options(jobsByName[cmd.Name()])
	if err != nil {
		return usageErrorf("%v", err)
	}
	if c.Artifacts, err = filepath.Abs(c.options.Artifacts); err != nil {
		return usageErrorf("resolving --artifacts %s: %v", c.options.Artifacts, err)
	}
	c.options.Out, c.options.Artifacts, c.options.Verbose = c.Out, c.Artifacts, c.verbose
	if c.JSON {
		c.options.Out = c.stderr
	}
	c.console = console.New(c.stderr, filepath.Join(c.Artifacts, environment.LogFile), c.verbose)
	slog.SetDefault(c.console.Logger())
	c.Registry = c.options.Registry
	if err := cmp.Or(c.selection().Validate(), c.checkKubeconfigFiles()); err != nil && uses(cmd, "kubeconfig") {
		return coded{err, exitUsage}
	}
	return c.checkKindFlags()
}

// setUp shows the phases of a change to the kind environment instead of its log.
func (c *Call) setUp(do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		defer c.console.Close()
		return c.console.Track(func() error { return do(ctx) })
	}
}

// withInstallerCode gives an error of package installer the exit code of its class.
func withInstallerCode(err error) error {
	switch {
	case errors.Is(err, installer.ErrInvalid):
		return coded{err, exitUsage}
	case errors.Is(err, installer.ErrCluster):
		return coded{err, exitInfrastructure}
	}
	return err
}
