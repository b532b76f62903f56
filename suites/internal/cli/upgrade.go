package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

// upgradeCall is the state of the gate, the drill or a subcommand of upgrade.
type upgradeCall struct {
	*Call
	check    upgrade.Options
	dryRun   bool // of upgrade run; the files of --junit and --evidence are left as they are
	junit    string
	signer   dsse.Signer // nil if the evidence is unsigned
	recorded bool        // the step produced a result
}

func (c *Call) upgradeCommand() *cobra.Command {
	u := &upgradeCall{Call: c}
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Run or watch an upgrade of Vault under load",
		Long: `Upgrade a Vault under load, after 'vaultproof gate' has answered GO. 'upgrade gate' is that same command.
Only 'upgrade run' replaces the pods of your Vault.

Exit codes: 0 go, 1 no go, 2 inconclusive, 3 infrastructure failure.`,
		Example: "  vaultproof upgrade run --context staging --token-from-env --to 2.0.4 --dry-run",
		RunE:    requireSubcommand,
	}
	cmd.AddCommand(c.gateCommand(), u.runCommand(), u.watchCommand())
	return cmd
}

// subcommand adds the common flags. validate, which may be nil, checks the flags and files before do is called.
func (u *upgradeCall) subcommand(cmd *cobra.Command, validate func() error, do func(context.Context) error) *cobra.Command {
	cmd.Use += " --to VERSION"
	cmd.Args = noArgs
	cmd.RunE = u.action(func(ctx context.Context) error {
		if err := u.readOptions(); err != nil {
			return err
		}
		return u.execute(ctx, validate, do)
	})
	cmd.Flags().StringVar(&u.check.To, "to", "", "`VERSION` or image to upgrade to, such as 2.0.4 (required)")
	cmd.Flags().StringVar(&u.junit, "junit", "", "write the results as JUnit XML to `FILE`")
	u.use(cmd, slices.Concat(clusterFlags, vaultFlags, tokenFlags)...)
	return u.use(cmd, "cluster-name", "evidence", "key", "registry", "output")
}

// addCheckFlags adds the flags of the check, which the gate and upgrade run perform.
func (u *upgradeCall) addCheckFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&u.check.Changes, "changes", "", "YAML `FILE` of Vault changes to check in addition to the built-in ones")
	cmd.Flags().BoolVar(&u.check.BreakGlass, "break-glass", false, "read policies and audit devices with a root token that is generated from the unseal keys in the key store, and then revoked")
	cmd.Flags().BoolVar(&u.check.TestPod, "test-pod", true, "start a test pod with the new image and the current configuration")
}

func (u *upgradeCall) readOptions() error {
	if u.check.To == "" && !u.cmd.Flags().Changed(kubernetesVersionFlag) && !u.usesManifests() {
		return usageErrorf("--to is required: for example, %s --to 2.0.4", u.cmd.CommandPath())
	}
	u.check.Registry, u.check.Accepted = u.Registry, u.options.Accepted
	return u.readOutputOptions()
}

func (u *upgradeCall) readOutputOptions() (err error) {
	u.signer, err = evidence.Signer(u.options.Evidence, u.options.Key)
	if err == nil && u.options.Evidence != "" && !u.dryRun {
		err = evidence.Prepare(u.options.Evidence)
	}
	return withCode(err, exitUsage)
}

// execute calls validate, unless it is nil, and then do.
func (u *upgradeCall) execute(ctx context.Context, validate func() error, do func(context.Context) error) (err error) {
	defer u.console.ShowSteps()()
	if validate != nil {
		err = withCode(validate(), exitUsage)
	}
	if err == nil {
		err = do(ctx)
	}
	if err != nil && !u.recorded && !u.dryRun {
		u.recordNoResult(err)
	}
	return err
}

// requireCluster fails if neither the user's cluster nor the kind cluster is available.
func (u *upgradeCall) requireCluster() error {
	if u.onUserCluster() {
		return nil
	}
	if _, err := u.Env.Kubeconfig(); err != nil {
		return usageErrorf("%s requires --context NAME or --kubeconfig FILE, because the kind cluster %s does not exist", commandName(u.cmd), u.Cluster)
	}
	return nil
}

// findTarget finds the Vault, and names its cluster for the report.
func (u *upgradeCall) findTarget(ctx context.Context) (*target.Target, error) {
	t, err := u.findVault(ctx, u.dryRun)
	if err != nil {
		return nil, err
	}
	if u.onUserCluster() {
		t.ClusterName = t.Config.Host
	}
	t.ClusterName = cmp.Or(u.options.ClusterName, t.ClusterName)
	return t, nil
}

// printSummary prints a result as text.
func (u *upgradeCall) printSummary(r *report.Report) error {
	if u.verbose {
		return report.VerboseSummary(u.Out, r)
	}
	return report.Summary(u.Out, r)
}

// record writes the result of a step, whatever its verdict, to the files of --junit and --evidence.
func (u *upgradeCall) record(ctx context.Context, r *report.Report) error {
	u.recorded = true
	var errs []error
	if u.junit != "" {
		errs = append(errs, report.WriteJUnit(u.junit, r))
	}
	if u.options.Evidence != "" {
		errs = append(errs, evidence.Write(ctx, u.options.Evidence, u.signer, r))
	}
	return errors.Join(errs...)
}

// publish prints and records a report, which may have ended before it has tested an image.
func (u *upgradeCall) publish(ctx context.Context, r *report.Report) error {
	var noEvidence error
	if u.options.Evidence != "" && len(r.Target.Images) == 0 {
		noEvidence, u.options.Evidence = errors.New("no evidence was written, because no image was tested"), ""
	}
	return errors.Join(u.printReport(r), u.record(context.WithoutCancel(ctx), r), noEvidence)
}

// withVerdictCode gives the last line of a report, and any failure to write that report, their exit code.
func withVerdictCode(r *report.Report, verdictErr, outputErr error) error {
	if verdictErr != nil {
		return coded{errors.Join(verdictErr, outputErr), report.ExitCode(r.Verdict)}
	}
	return withCode(outputErr, exitInconclusive)
}

func (u *upgradeCall) printReport(r *report.Report) error {
	if u.output != formatJSON {
		return u.printSummary(r)
	}
	saved, err := report.Load(filepath.Join(u.Artifacts, r.RunID)) // the file is sorted and redacted
	if err != nil {
		return err
	}
	return printJSON(u.Out, saved)
}

// recordNoResult overwrites the JUnit file, so that CI does not mistake an earlier result for this one.
func (u *upgradeCall) recordNoResult(cause error) {
	if u.junit == "" {
		return
	}
	now, step := time.Now(), u.cmd.Name()
	r := &report.Report{Profile: "upgrade " + step, Started: now, Ended: now, Checks: []report.Check{{
		ID: "upgrade-" + step, Area: "upgrade", Level: report.Must, Assertion: "the step produces a result", Status: report.Inconclusive, Reason: cause.Error(),
	}}}
	report.Judge(r, nil)
	if err := report.WriteJUnit(u.junit, r); err != nil {
		slog.Warn("cannot write the JUnit file", "error", err.Error())
	}
}
