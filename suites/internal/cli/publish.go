package cli

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/run/publish"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// reporting is action for a command that ends with a report. If the command fails earlier, its outputs get the reason.
// job identifies the command in them.
func (c *Call) reporting(job report.Report, do func(context.Context) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		err := c.action(do)(cmd, args)
		if err != nil && !c.published {
			job.Profile = cmp.Or(job.Profile, c.profile(), run.DefaultProfile)
			c.nameVault(&job)
			broken := ExitCode(err) == exitInfrastructure
			publish.NoResult(cmd.Context(), c.options, publish.FailedStart{Job: job, Cause: err, Broken: broken, Args: c.line})
		}
		return err
	}
}

// nameVault completes the report of a job that did not find its Vault, so that its metrics replace those of the last run.
func (c *Call) nameVault(r *report.Report) {
	requested := c.requestedVault()
	r.Target.Cluster = cmp.Or(c.options.ClusterName, r.Target.Cluster, requested.Cluster)
	r.Target.Namespace = cmp.Or(r.Target.Namespace, requested.Namespace)
}

func (c *Call) requestedVault() report.Target {
	switch {
	case c.onUserCluster():
		return run.RequestedTarget(c.options)
	case !c.usesManifests():
		opts := c.options
		opts.ClusterName = cmp.Or(opts.ClusterName, c.Kind.Cluster)
		if opts.TargetFile == "" {
			opts.Namespace = cmp.Or(opts.Namespace, stack.DefaultNamespace)
		}
		return run.RequestedTarget(opts)
	case c.cmd.Name() == gateName && !c.Upgrade.Rollout: // it may only compare the manifests
		return report.Target{Namespace: c.options.Namespace}
	}
	usual, _ := sandbox.NamespaceFor(cmp.Or(c.options.Namespace, stack.DefaultNamespace)) // the job reports the error
	return report.Target{Cluster: c.Kind.Cluster, Namespace: cmp.Or(c.sandboxNamespace, usual)}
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
