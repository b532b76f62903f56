package cli

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// reporting is action for a command that ends with a report. If the command fails earlier, the JUnit file, the metrics and
// the webhook get the reason, so that no earlier result passes for this one. empty identifies the job in that report.
func (c *Call) reporting(empty report.Report, do func(context.Context) error) func(*cobra.Command, []string) error {
	return c.action(func(ctx context.Context) error {
		err := c.withClusterCode(do(ctx))
		if err != nil && !c.published && !c.options.DryRun && !c.options.List && !errors.Is(err, run.ErrDeclined) {
			c.publishNoResult(ctx, &empty, withoutSecrets(err, c.line))
		}
		return err
	})
}

func (c *Call) publishNoResult(ctx context.Context, r *report.Report, cause error) {
	r.Profile, r.Started, r.Ended = cmp.Or(r.Profile, c.options.Profile, run.DefaultProfile), time.Now(), time.Now()
	if ExitCode(cause) == exitInfrastructure {
		r.Broken = cause.Error()
	} else {
		r.Gaps = []string{"The job could not start: " + cause.Error()}
	}
	c.nameVault(r)
	report.Judge(r, nil)
	outputs := publish.Outputs{OutputOptions: c.options.OutputOptions}
	outputs.NoSummary, outputs.Evidence, outputs.WriteAccepted = true, "", ""
	if err := outputs.Publish(ctx, publish.Result{Report: r}); err != nil {
		slog.Warn("cannot record that the job has no result", "error", err.Error())
	}
}

// nameVault completes the report of a job that did not find its Vault, so that its metrics replace those of the last run.
func (c *Call) nameVault(r *report.Report) {
	requested := report.Target{Namespace: c.options.Namespace}
	if c.onUserCluster() {
		requested = run.RequestedTarget(c.options)
	}
	r.Target.Cluster = cmp.Or(c.options.ClusterName, r.Target.Cluster, requested.Cluster)
	r.Target.Namespace = cmp.Or(r.Target.Namespace, requested.Namespace)
}

// publish delivers the report of a gate or a drill, whose directory save writes.
func (c *Call) publish(ctx context.Context, r *report.Report, save func() error) error {
	c.nameVault(r)
	c.published = true
	outputs := publish.Outputs{OutputOptions: c.options.OutputOptions, Signer: c.signer}
	if c.JSON {
		outputs.JSON = c.Out
	}
	return outputs.Publish(ctx, publish.Result{
		Report: r, Dir: filepath.Join(c.Artifacts, r.RunID), Save: save, Unacceptable: rollout.RehearseID,
	})
}

// withVerdictCode gives the last line of a report, and any failure to write that report, their exit code.
func withVerdictCode(r *report.Report, verdictErr, outputErr error) error {
	if verdictErr != nil {
		return coded{errors.Join(verdictErr, outputErr), report.ExitCode(r.Verdict)}
	}
	return withCode(outputErr, exitInconclusive)
}

// checked returns the RunE of a command that first calls validate, which checks the flags and reads their files.
func (c *Call) checked(empty report.Report, validate func() error, do func(context.Context) error) func(*cobra.Command, []string) error {
	return c.reporting(empty, func(ctx context.Context) error {
		defer c.console.ShowSteps()()
		if err := c.prepareOutputs(); err != nil {
			return coded{err, exitUsage}
		}
		if err := validate(); err != nil {
			return coded{err, exitUsage}
		}
		return do(ctx)
	})
}

// prepareOutputs reads the signing key, and removes the evidence of an earlier run.
func (c *Call) prepareOutputs() (err error) {
	o := c.options
	c.signer, err = evidence.Signer(o.Evidence, o.Key)
	if err == nil && o.Evidence != "" && !o.DryRun {
		err = evidence.Prepare(o.Evidence)
	}
	if err == nil && o.WriteAccepted != "" {
		err = report.CheckAcceptedPath(o.WriteAccepted)
	}
	return err
}
