package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/klog/v2"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/console"
	"github.com/vaultproof/vaultproof/suites/internal/cli/fill"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Call is one invocation of a command.
type Call struct {
	Env *environment.Environment
	// Out is standard output. It escapes control characters and the commands of CI systems.
	Out io.Writer
	// Cluster is the name of the kind cluster.
	Cluster string
	// Artifacts is the absolute path of the directory that stores the results of runs.
	Artifacts string
	// Engine provisions tenants.
	Engine images.Engine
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
	// shared holds the flags that several commands use, including runFlags. options is what those were set to.
	shared   *pflag.FlagSet
	runFlags *run.Flags
	options  conformance.Options
	// reportOut, if set, receives the report of a run that is a step of another command.
	reportOut io.Writer

	imageMode                       images.Mode
	vaultVersion, kubernetesVersion string
	seal                            string
	output                          format
	verbose                         bool

	// cmd is the command that runs, and args are its arguments.
	cmd  *cobra.Command
	args []string
}

// newCall defines the shared flags, including those of a run.
func newCall(stdout, stderr io.Writer) *Call {
	c := &Call{
		Out: escaped(stdout), stderr: escaped(stderr), rawOut: stdout, Engine: images.HashiCorp, imageMode: images.Auto, output: formatText,
		shared: pflag.NewFlagSet("", pflag.ContinueOnError), runFlags: run.NewFlags(),
	}
	flags := c.shared
	c.runFlags.AddTo(flags)
	flags.Lookup("namespace").Shorthand = "n"
	flags.Lookup("kubeconfig").Usage = "kubeconfig `FILE` of your cluster"
	flags.Lookup("context").Usage = "`NAME` of your cluster's context in --kubeconfig, $KUBECONFIG or ~/.kube/config"

	flags.StringVar(&c.Cluster, "cluster", cluster.DefaultName, "`NAME` of the kind cluster")
	flags.Var(parsed(&c.imageMode, images.ParseMode), "images", "`SOURCE` of the images: auto, pull or build")
	flags.Var(parsed(&c.Engine, images.ParseEngine), "engine", "`TOOL` that provisions tenants: terraform or tofu")
	flags.Var(optional(&c.vaultVersion, images.CheckVaultVersion), "vault-version",
		"`VERSION` of the Vault that vaultproof deploys (default: an existing Vault keeps its version, and a new one gets "+images.KindVault+")")
	flags.Var(optional(&c.seal, environment.CheckSeal), "seal",
		"`SEAL` of the Vault that vaultproof deploys: shamir, or gcpckms://KEY for a Cloud KMS key; on kind, gcpckms selects a "+
			"test key (default: an existing Vault keeps its seal, and a new one gets shamir)")
	flags.Var(optional(&c.kubernetesVersion, images.CheckKubernetesVersion), "kubernetes-version",
		"minor `VERSION` of Kubernetes on the kind cluster, from "+images.KubernetesRange()+
			"; a cluster with another version is recreated (default: an existing cluster keeps its version, and a new one gets "+images.DefaultKubernetes+")")
	flags.VarP(parsed(&c.output, parseFormat), "output", "o", "output `FORMAT`: text or json")
	return c
}

// Groups of shared flags.
var (
	clusterFlags = []string{"kubeconfig", "context", "cluster"}
	vaultFlags   = []string{"namespace", "target", "custody-endpoint"}
	tokenFlags   = []string{"token-file", "token-from-env"}
	kindFlags    = []string{"cluster", "images", "registry"}
)

// use adds shared flags to a command.
func (c *Call) use(cmd *cobra.Command, names ...string) *cobra.Command {
	for _, name := range names {
		cmd.Flags().AddFlag(c.shared.Lookup(name))
	}
	return cmd
}

// useAs adds a shared flag to a command, with a description that fits this command.
func (c *Call) useAs(cmd *cobra.Command, name, usage string) {
	f := *c.shared.Lookup(name)
	f.Usage = usage
	cmd.Flags().AddFlag(&f)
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
		Cluster: c.Cluster, Images: c.imageMode, VaultVersion: c.vaultVersion, KubernetesVersion: c.kubernetesVersion,
		Registry: c.Registry, Artifacts: c.Artifacts, Kubeconfig: c.options.Kubeconfig, Context: c.options.Context,
		Log: slog.Default(), Progress: c.console.Progress(), Notices: c.console.Notices(), Phases: c.console,
		Startup: lint.Startup{}, Gates: run.LintGates{}, Seal: stack.Seal(c.seal),
	})
}

// readFlags sets up logging, reads the shared flags and applies the guards.
func (c *Call) readFlags(cmd *cobra.Command, args []string) (err error) {
	c.cmd, c.args = cmd, args
	// client-go logs errors that it also returns, and some that are harmless, such as the end of a canceled stream.
	klog.SetLogger(logr.Discard())
	c.options, err = c.runFlags.Options(cmd.Flags())
	if err != nil {
		return usageErrorf("%v", err)
	}
	if c.Artifacts, err = filepath.Abs(c.options.Artifacts); err != nil {
		return usageErrorf("resolving --artifacts %s: %v", c.options.Artifacts, err)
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
