package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/run/switches"
)

const certifyName = "certify"

func (c *Call) certifyCommand() *cobra.Command {
	return c.runningChecks(&cobra.Command{
		Use:   certifyName,
		Short: "Run checks against a Vault and give a verdict",
		Long: `Run the checks of a profile against a Vault, print the verdict, and write a report to --artifacts.

Without --context or --kubeconfig, certify creates a local kind cluster, deploys the hardened Vault and
tests that. This requires Docker.

With --manifests, certify runs your rendered manifests on the kind cluster instead of the hardened Vault,
without access to anything outside it. The default profile is then 'any'. The report lists what was substituted.
If their unsealer cannot work there, a run with faults is inconclusive unless you pass --unseal.

In your own cluster you must choose a profile. 'audit' only reads. 'smoke' injects no faults, but it creates
test pods and may restart a standby. 'failover' and 'any' inject faults, so all clients of the Vault see outages.
--run-checks with a fault requires --profile or --yes. Use --dry-run to see the disruptions first.

Ginkgo's flags, such as --ginkgo.label-filter, are accepted too.

--fill takes counts, such as 20000 or 20k, of these names. A report has them only if its run could count them:
- mounts, a type such as pki or auth/approle, tokens and leases: with the audit's token.
- policies, entities and aliases: with Vault's metrics or an admin token. groups: with an admin token.
- data, a size such as 300MB or 1.5Gi: with Raft or file storage and pods/exec, which an audit never uses.

Exit codes: 0 certified, 1 not certified, 2 inconclusive or invalid arguments, 3 infrastructure failure.`,
		Example: `  # Test the hardened Vault on a local kind cluster, with three faults
  vaultproof certify --profile quick

  # Test the hardening and the failover of your Helm values on a local kind cluster
  helm template vault hashicorp/vault -f values.yaml | vaultproof certify --manifests -

  # Check the hardening of your own Vault, without faults
  vaultproof certify --context staging -n vault --token-from-env --profile smoke

  # Show what a run with faults would disrupt; changes nothing
  vaultproof certify --context staging --token-from-env --profile any --dry-run

  # List the checks of a profile and their effect on Vault
  vaultproof certify --list --profile failover`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && slices.Contains(profileNames(), args[0]) {
				return usageErrorf("unexpected argument %q: did you mean --profile %[1]s?", args[0])
			}
			return noArgs(cmd, args)
		},
	})
}

// runningChecks completes a command that runs the checks of a profile.
func (c *Call) runningChecks(cmd *cobra.Command) *cobra.Command {
	cmd.RunE = c.reporting(report.Report{}, func(ctx context.Context) error {
		if err := c.planFill(ctx); err != nil {
			return err
		}
		if c.usesManifests() {
			return c.certifyManifests(ctx)
		}
		return c.certify(ctx)
	})
	c.addFlags(cmd, jobsByName[cmd.Name()])
	flag.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "ginkgo.") {
			hidden := pflag.PFlagFromGoFlag(f) // the value is Ginkgo's own variable
			hidden.Hidden = true
			cmd.Flags().AddFlag(hidden)
		}
	})
	// This fails only for a flag that does not exist.
	_ = cmd.RegisterFlagCompletionFunc("profile", cobra.FixedCompletions(profileNames(), cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("faults", completeFaults)
	return cmd
}

// completeFaults completes the last name of a comma-separated list.
func completeFaults(_ *cobra.Command, _ []string, typed string) (lists []cobra.Completion, _ cobra.ShellCompDirective) {
	for _, name := range run.FaultNames() {
		lists = append(lists, typed[:strings.LastIndex(typed, ",")+1]+name)
	}
	return lists, cobra.ShellCompDirectiveNoFileComp
}

func profileNames() []string {
	profiles, _ := run.Profiles() // a run reports the error
	return slices.Sorted(maps.Keys(profiles))
}

// certify runs the suites and returns the exit code of the verdict. On the kind cluster it first sets up what they need.
func (c *Call) certify(ctx context.Context) error {
	opts, n, err := c.plan(c.options)
	if err != nil {
		return coded{err, exitUsage}
	}
	if opts.List {
		return c.list(ctx, opts)
	}
	var tenants run.Sleeper
	switch {
	case c.onUserCluster():
		// A scheduled run and a program that reads the report still get a result.
		if cmp.Or(opts.Webhook, opts.Pushgateway, opts.MetricsFile) == "" && !c.JSON {
			err = c.selection().CheckContext()
		}
	case c.cmd.Name() == auditName:
		if err := c.requireCluster(); err != nil {
			return err
		}
		opts.Kubeconfig, err = c.Env.Kubeconfig()
	case opts.DryRun && opts.TargetFile == "" && opts.Namespace == stack.DefaultNamespace:
		return c.printStackPlan(opts)
	case opts.DryRun:
		opts.Kubeconfig, err = c.Env.Kubeconfig()
	default:
		// The lock is held until the run ends, so that a waiting process sees the run's claim and reports it.
		var unlock func()
		if unlock, err = c.Env.Lock(ctx); err == nil {
			defer unlock()
			opts, tenants, err = c.localKind(nil).Prepare(ctx, opts, n)
		}
	}
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	return c.runSuites(ctx, opts, tenants)
}

// runSuites runs the checks on a Vault that is ready, and returns the exit code of the verdict.
func (c *Call) runSuites(ctx context.Context, opts conformance.Options, tenants run.Sleeper) error {
	defer c.console.HideLog()()
	clients, err := switches.Connect(ctx, opts)
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	clients.Sleeper, clients.ReportOut = tenants, c.reportOut
	if c.JSON {
		clients.ReportOut = c.Out
	}
	verdict, err := run.Command(ctx, opts, clients)
	c.published = err == nil || errors.Is(err, publish.ErrIncomplete)
	if errors.Is(err, evidence.ErrPath) {
		return coded{err, exitUsage}
	}
	if !c.published && verdict != "" { // nothing ran
		return coded{err, report.ExitCode(verdict)}
	}
	if err != nil && (verdict == "" || report.ExitCode(verdict) == 0) {
		return err // a run that was not saved certifies nothing
	}
	if verdict != "" && report.ExitCode(verdict) != 0 {
		return coded{errors.Join(err, fmt.Errorf("verdict: %s", verdict)), report.ExitCode(verdict)}
	}
	return nil
}

// plan validates the options and their files, and returns what the run requires.
func (c *Call) plan(given conformance.Options) (opts conformance.Options, n lifecycle.Needs, err error) {
	opts = given
	if c.JSON && !opts.List && opts.DryRun {
		return opts, n, errors.New("--dry-run prints only text: omit --output json, or use --list")
	}
	selected, err := run.Selected(opts)
	if err != nil {
		return opts, n, err
	}
	for name, path := range map[string]string{"kubeconfig": opts.Kubeconfig, "tenant-kubeconfig": opts.Tenants.Kubeconfig} {
		if _, err := os.Stat(path); path != "" && err != nil {
			return opts, n, fmt.Errorf("cannot read --%s: %w", name, err)
		}
	}
	if _, err := runner.Find(opts.Tenants.Terraform, opts.Tenants.Mirror); err != nil && !errors.Is(err, runner.ErrNoTool) {
		return opts, n, err
	}
	if c.onUserCluster() {
		return opts, n, run.RequireProfile(opts)
	}
	opts.Profile = cmp.Or(opts.Profile, run.DefaultProfile)
	opts.Login.Role = "" // the role is in the user's Vault
	if opts.TargetFile == "" {
		opts.Namespace = cmp.Or(opts.Namespace, stack.DefaultNamespace)
	}
	opts.ClusterName = cmp.Or(opts.ClusterName, c.Kind.Cluster)
	opts.Registry = "" // the images are in the kind cluster's nodes, under their official names
	return opts, lifecycle.NeedsOf(opts, selected), nil
}

// planFill reads --fill, and refuses it for a Vault that this command does not deploy.
func (c *Call) planFill(ctx context.Context) (err error) {
	if !c.cmd.Flags().Changed("fill") {
		return nil
	}
	otherNamespace := !c.usesManifests() && cmp.Or(c.options.Namespace, stack.DefaultNamespace) != stack.DefaultNamespace
	if c.onUserCluster() || c.options.TargetFile != "" || otherNamespace {
		return usageErrorf("--fill writes only to the test Vault that vaultproof deploys on its kind cluster: " +
			"omit --kubeconfig, --context, --target and --namespace")
	}
	c.fill, err = lifecycle.PlanFill(ctx, c.Kind.Fill, c.usesManifests())
	if err != nil {
		return usageErrorf("--fill: %w", err)
	}
	return nil
}

// localKind returns the kind cluster with the hardened stack or, if it is set, with a sandbox.
func (c *Call) localKind(s *sandbox.Sandbox) *lifecycle.Kind {
	return &lifecycle.Kind{Env: c.Env, Cluster: c.Kind.Cluster, Engine: c.Kind.Engine, Console: c.console, Sandbox: s, Fill: c.fill}
}

// printStackPlan is the dry run for the hardened stack on the kind cluster, neither of which has to exist yet.
func (c *Call) printStackPlan(opts conformance.Options) error {
	opts.KindCluster = c.Kind.Cluster
	seal, _, _ := strings.Cut(cmp.Or(c.Kind.Seal, "shamir"), ":")
	plan, err := run.PlanFor(opts, run.Clients{}, target.Traits{
		Product: target.ProductVault, Version: images.KindVault, Storage: "raft", PerformanceMultiplier: 1, Replicas: 3, Zones: 3,
		Seal: seal, Unsealer: "the bootstrap sidecar", Unsealing: target.UnsealDeclared, Bootstrap: true, ActiveRoute: true, Fence: true, Entrance: true,
	})
	if err != nil {
		return err
	}
	plan.Context, plan.Vault = "kind-"+c.Kind.Cluster, "the hardened stack in namespace "+opts.Namespace
	plan.Notes = append(plan.Notes, "The run first creates the kind cluster and deploys the stack, unless they are up to date. The duration does not include that.")
	return plan.Print(c.Out)
}
