package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

func (c *Call) runCommand() *cobra.Command {
	opts := rollout.Options{Logf: logProgress, PodTimeout: 5 * time.Minute}
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Upgrade a Vault pod by pod, under load (changes your Vault)",
		Long: `Run the gate's check, then replace Vault's pods one at a time while clients read and write, and measure
the outages. This command changes your Vault. With Raft storage, it first saves a snapshot for a rollback.
Pass --dry-run to see the plan.

With self-healing GitOps (Argo CD, Flux), use updateStrategy OnDelete and merge the new image first: the
command then only replaces the pods. If an operator controls the StatefulSet, use 'upgrade watch'.

Preconditions:
- The StatefulSet has no other pending change, which the upgrade would apply too. --force permits one.
- On Vault Enterprise, Autopilot's automated upgrades are disabled, because they can cause a loss of quorum.
- Something unseals the pods. --pod-timeout must be longer than a CronJob's interval.
- A Vault that cannot fail over has a persistent volume. If its data cannot be located, --force is required.

If the upgrade stops:
- A pod is not healthy within --pod-timeout. The other pods keep the old version. The StatefulSet is reset, unless
  the new version has been active or the image came from your own tool.
- vaultproof is killed. The StatefulSet uses OnDelete until all pods are upgraded, so it replaces no more. Run the
  same command to resume.
- Another tool changes the image or the update strategy. The command stops with NO and prints what to restore. It
  cannot prevent a revert between a pod's deletion and its replacement.

Until the new version has been active, a repeated run saves a new snapshot, because the earlier one lacks the latest
writes. Afterward it keeps the earlier one, because a new one could not be used for a rollback. With --snapshot,
pass a new file in the first case, and the same file in the second.

A dry run does not test the helper pod, the token's permissions for the load, or the generation of a root token. It
does not create the service account that reads the key store, so pass a token until a run has created it.`,
		Example: "  vaultproof upgrade run --context staging --token-from-env --to 2.0.4",
	}
	c.use(cmd, "changes", "break-glass", "test-pod", "accepted")
	c.addLoadFlags(cmd, &opts.Outage)
	flags := cmd.Flags()
	c.useAs(cmd, "dry-run", "run the check, verify the preconditions and print the plan; do not change Vault or write any file")
	flags.BoolVar(&opts.Force, "force", false, "upgrade even if the check fails or is inconclusive, or if the default "+
		"snapshot cannot be saved outside CI; the report records that")
	durationVar(flags, &opts.PodTimeout, "pod-timeout", "`duration` for a new pod to become healthy before the upgrade stops")
	flags.StringVar(&opts.Snapshot, "snapshot", "", "save the snapshot for a rollback to this new `FILE`; required if $CI is set (default: in ~/.local/state/vaultproof/snapshots, and none on the kind cluster)")
	flags.BoolVar(&opts.Fault, "fault", false, "kill a pod while the versions are mixed; only on the kind cluster")
	c.useAs(cmd, "seed", "seed that selects which pod --fault kills, and when (default: from the clock)")
	validate := func() error {
		if opts.Fault && c.onUserCluster() {
			return errors.New("--fault kills a pod and is allowed only on the kind cluster: it cannot be used with --kubeconfig or --context")
		}
		opts.Check = c.checkOptions()
		opts.Check.Accepted = c.options.Accepted
		return opts.Check.CheckFiles()
	}
	return c.step(cmd, validate, func(ctx context.Context, t *target.Target) error {
		kubeconfig, err := c.printedKubeconfig()
		if err != nil {
			return coded{err, exitInfrastructure}
		}
		opts.Seed, opts.DryRun = uint64(cmp.Or(c.options.Seed, time.Now().UnixNano()%1_000_000)), c.options.DryRun
		t.Cluster = target.ClusterSelection{Kubeconfig: kubeconfig, Context: c.options.Context}
		opts.Artifacts, opts.Disposable, opts.InCI = c.Artifacts, !c.onUserCluster(), os.Getenv("CI") != ""
		opts.TestLogins = c.options.TestLogins || opts.Disposable
		result, err := rollout.Run(ctx, c.underLoad(t), opts)
		return c.finishRollout(ctx, t, result, err)
	})
}

func (c *Call) watchCommand() *cobra.Command {
	opts := rollout.WatchOptions{Logf: logProgress, Timeout: time.Hour}
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Measure an upgrade that you perform with your own tools",
		Long: `Put load on a Vault and measure the outages while you replace its pods, for example with Helm.
The command ends when every pod runs the new version.`,
		Example: "  vaultproof upgrade watch --context staging --token-from-env --to 2.0.4",
	}
	c.addLoadFlags(cmd, &opts.Outage)
	durationVar(cmd.Flags(), &opts.Timeout, "timeout", "maximum `duration` to wait for the new version")
	return c.step(cmd, func() error { return nil }, func(ctx context.Context, t *target.Target) error {
		opts.To, opts.TestLogins = c.Upgrade.To, c.options.TestLogins || !c.onUserCluster()
		result, err := rollout.Watch(ctx, c.underLoad(t), opts)
		return c.finishRollout(ctx, t, result, err)
	})
}

// step completes a subcommand that works on the StatefulSet of a running Vault.
func (c *Call) step(cmd *cobra.Command, validate func() error, do func(context.Context, *target.Target) error) *cobra.Command {
	cmd.Use, cmd.Args = cmd.Use+" --to VERSION", noArgs
	c.useAs(cmd, "to", "`VERSION` or image to upgrade to, such as 2.0.4 (required)")
	c.use(cmd, slices.Concat(clusterFlags, vaultFlags, tokenFlags)...)
	c.use(cmd, "output", "artifacts", "junit", "evidence", "key", "cluster-name", "registry", "prober-image")
	validateAll := func() error { return cmp.Or(c.requireVersion(), validate()) }
	cmd.RunE = c.checked(report.Report{Profile: "upgrade " + cmd.Name()}, validateAll, func(ctx context.Context) error {
		if err := c.requireCluster(); err != nil {
			return err
		}
		t, err := c.findTarget(ctx)
		if err != nil {
			return coded{err, exitInfrastructure}
		}
		if t.Deployment != "" {
			err := fmt.Errorf("this Vault runs as %s, and %s supports only a StatefulSet", t.Workload(), commandName(c.cmd))
			return coded{err, exitInfrastructure}
		}
		return do(ctx, t)
	})
	return cmd
}

func (c *Call) addLoadFlags(cmd *cobra.Command, outage *time.Duration) {
	durationVar(cmd.Flags(), outage, "outage", "longest acceptable `duration` of an outage for clients (default 8s, or 2m for a Vault that cannot fail over)")
	c.useAs(cmd, "test-logins", "log in at each Kubernetes auth mount before and after the upgrade, with a temporary role that grants nothing; always on for the kind cluster")
}

func (c *Call) underLoad(t *target.Target) *measure.Vault {
	// The command never uses the cluster of the environment, and is itself the consent to its restarts.
	return measure.On(t, measure.Options{Image: c.options.ProberImage, Artifacts: c.Artifacts, Yes: true})
}

func logProgress(format string, args ...any) { slog.Info(fmt.Sprintf(format, args...)) }

// finishRollout prints and records the result of an upgrade, and returns its exit code.
func (c *Call) finishRollout(ctx context.Context, t *target.Target, r *rollout.Result, failed error) error {
	if r != nil {
		recordErr := c.recordRollout(ctx, t, r)
		if err := c.printRollout(r); err != nil {
			return err
		}
		if recordErr != nil && failed == nil {
			return coded{recordErr, exitInconclusive}
		}
	}
	switch {
	case errors.Is(failed, rollout.ErrCluster):
		return coded{failed, exitInfrastructure}
	case failed != nil:
		return coded{failed, exitInconclusive}
	}
	return withVerdictCode(r.Summary(), rolloutError(r), nil)
}

func (c *Call) printRollout(r *rollout.Result) error {
	if c.JSON {
		return printJSON(c.Out, r)
	}
	if c.verbose {
		return report.VerboseSummary(c.Out, r.Summary())
	}
	return report.Summary(c.Out, r.Summary())
}

// rolloutError returns the last line of an upgrade that did not pass.
func rolloutError(r *rollout.Result) error {
	switch {
	case r.Answer == report.Go:
		return nil
	case r.DryRun != nil:
		return fmt.Errorf("the upgrade from %s to %s would not start: %s", r.From, r.To, r.Reasons[0])
	case r.Answer == report.No:
		return fmt.Errorf("the upgrade from %s to %s failed: %s", r.From, r.To, r.Reasons[0])
	}
	return fmt.Errorf("cannot determine whether the upgrade from %s to %s succeeded: %s", r.From, r.To, r.Reasons[0])
}

// recordRollout writes the report to the artifacts, and to the files of --junit and --evidence.
func (c *Call) recordRollout(ctx context.Context, t *target.Target, r *rollout.Result) error {
	if c.options.DryRun {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // also after Ctrl-C
	defer cancel()
	// The report and the rollback matter most if the cluster fails, so only the evidence requires the images.
	about, aboutErr := vaultversion.About(ctx, t)
	evaluated := r.Report(about)
	if err := r.WriteReport(c.Artifacts, evaluated); err != nil { // the output then has the rollback
		slog.Warn("cannot write the report", "error", err.Error())
	}
	c.published = true
	outputs := publish.Outputs{JUnit: c.options.JUnit, Evidence: c.options.Evidence, Signer: c.signer, NoSummary: true}
	result := publish.Result{Report: evaluated}
	if aboutErr != nil && outputs.Evidence != "" {
		outputs.Evidence, result.Unsaved = "", aboutErr
	}
	return outputs.Publish(ctx, result)
}
