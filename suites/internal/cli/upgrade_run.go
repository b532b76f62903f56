package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

func (u *upgradeCall) runCommand() *cobra.Command {
	opts := rollout.Options{Logf: logProgress}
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
	u.addCheckFlags(cmd)
	u.use(cmd, "accepted")
	u.addLoadFlags(cmd, &opts.Outage, &opts.TestLogins)
	flags := cmd.Flags()
	flags.BoolVar(&u.dryRun, "dry-run", false, "run the check, verify the preconditions and print the plan; do not change Vault or write any file")
	flags.BoolVar(&opts.Force, "force", false, "upgrade even if the check fails or is inconclusive, or if the default "+
		"snapshot cannot be saved outside CI; the report records that")
	durationVar(flags, &opts.PodTimeout, "pod-timeout", 5*time.Minute, "time for a new pod to become healthy before the upgrade stops")
	flags.StringVar(&opts.Snapshot, "snapshot", "", "save the snapshot for a rollback to this new `FILE`; required if $CI is set (default: in ~/.local/state/vaultproof/snapshots, and none on the kind cluster)")
	flags.BoolVar(&opts.Fault, "fault", false, "kill a pod while the versions are mixed; only on the kind cluster")
	flags.Uint64Var(&opts.Seed, "seed", 0, "seed that selects which pod --fault kills, and when (default: from the clock)")
	validate := func() error {
		if opts.Fault && u.onUserCluster() {
			return errors.New("--fault kills a pod and is allowed only on the kind cluster: it cannot be used with --kubeconfig or --context")
		}
		return u.check.CheckFiles()
	}
	return u.step(cmd, validate, func(ctx context.Context, t *target.Target) error {
		kubeconfig, err := u.printedKubeconfig()
		if err != nil {
			return coded{err, exitInfrastructure}
		}
		if opts.Seed == 0 {
			opts.Seed = uint64(time.Now().UnixNano()) % 1_000_000
		}
		opts.Check, opts.DryRun = u.check, u.dryRun
		t.Cluster = target.ClusterSelection{Kubeconfig: kubeconfig, Context: u.options.Context}
		opts.Artifacts, opts.Disposable, opts.InCI = u.Artifacts, !u.onUserCluster(), os.Getenv("CI") != ""
		opts.TestLogins = opts.TestLogins || opts.Disposable
		result, err := rollout.Run(ctx, u.underLoad(t), opts)
		return u.finishRollout(ctx, t, result, err)
	})
}

func (u *upgradeCall) watchCommand() *cobra.Command {
	opts := rollout.WatchOptions{Logf: logProgress}
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Measure an upgrade that you perform with your own tools",
		Long: `Put load on a Vault and measure the outages while you replace its pods, for example with Helm.
The command ends when every pod runs the new version.`,
		Example: "  vaultproof upgrade watch --context staging --token-from-env --to 2.0.4",
	}
	u.addLoadFlags(cmd, &opts.Outage, &opts.TestLogins)
	durationVar(cmd.Flags(), &opts.Timeout, "timeout", time.Hour, "maximum time to wait for the new version")
	return u.step(cmd, nil, func(ctx context.Context, t *target.Target) error {
		opts.To, opts.TestLogins = u.check.To, opts.TestLogins || !u.onUserCluster()
		result, err := rollout.Watch(ctx, u.underLoad(t), opts)
		return u.finishRollout(ctx, t, result, err)
	})
}

// step completes a subcommand that works on the StatefulSet of a running Vault.
func (u *upgradeCall) step(cmd *cobra.Command, validate func() error, do func(context.Context, *target.Target) error) *cobra.Command {
	return u.subcommand(cmd, validate, func(ctx context.Context) error {
		if err := u.requireCluster(); err != nil {
			return err
		}
		t, err := u.findTarget(ctx)
		if err != nil {
			return coded{err, exitInfrastructure}
		}
		if t.Deployment != "" {
			err := fmt.Errorf("this Vault runs as %s, and %s supports only a StatefulSet", t.Workload(), commandName(u.cmd))
			return coded{err, exitInfrastructure}
		}
		return do(ctx, t)
	})
}

func (u *upgradeCall) addLoadFlags(cmd *cobra.Command, outage *time.Duration, testLogins *bool) {
	durationVar(cmd.Flags(), outage, "outage", 0, "longest acceptable outage for clients (default 8s, or 2m for a Vault that cannot fail over)")
	cmd.Flags().BoolVar(testLogins, "test-logins", false, "log in at each Kubernetes auth mount before and after the upgrade, with a temporary role that grants nothing; always on for the kind cluster")
	u.use(cmd, "prober-image", "artifacts")
}

func (u *upgradeCall) underLoad(t *target.Target) *measure.Vault {
	// The command never uses the cluster of the environment, and is itself the consent to its restarts.
	return measure.On(t, measure.Options{Image: u.options.ProberImage, Artifacts: u.Artifacts, Yes: true})
}

func logProgress(format string, args ...any) { slog.Info(fmt.Sprintf(format, args...)) }

// finishRollout prints and records the result of an upgrade, and returns its exit code.
func (u *upgradeCall) finishRollout(ctx context.Context, t *target.Target, r *rollout.Result, failed error) error {
	if r != nil {
		recordErr := u.recordRollout(ctx, t, r)
		if err := u.printRollout(r); err != nil {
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

func (u *upgradeCall) printRollout(r *rollout.Result) error {
	if u.output == formatJSON {
		return printJSON(u.Out, r)
	}
	return u.printSummary(r.Summary())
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
func (u *upgradeCall) recordRollout(ctx context.Context, t *target.Target, r *rollout.Result) error {
	if u.dryRun {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // also after Ctrl-C
	defer cancel()
	// The report and the rollback matter most if the cluster fails, so only the evidence requires the images.
	about, aboutErr := vaultversion.About(ctx, t)
	evaluated := r.Report(about)
	if err := r.WriteReport(u.Artifacts, evaluated); err != nil { // the output then has the rollback
		slog.Warn("cannot write the report", "error", err.Error())
	}
	if aboutErr != nil && u.options.Evidence != "" {
		return aboutErr
	}
	return u.record(ctx, evaluated)
}
