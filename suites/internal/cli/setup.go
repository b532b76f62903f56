package cli

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
	"github.com/vaultproof/vaultproof/suites/internal/cli/setup"
)

func (c *Call) setupCommand() *cobra.Command {
	var opts setup.Options
	var policy, revoke bool
	cmd := &cobra.Command{
		Use:   "setup JOB",
		Short: "Print the Kubernetes objects or the Vault policy that a job needs",
		Long: `Print the least permissions for a job, and for nightly also the CronJob. This command changes nothing.
JOB is audit, failover, nightly, gate, drill, upgrade or rollback. The roles of gate and drill require Kubernetes 1.30 or later.
The job nightly and --revoke read the cluster, by default that of kubectl's current context.

--user takes the name that 'kubectl auth whoami' prints. Without it, the roles go to the service account
vaultproof-system/vaultproof, or for an audit to vaultproof-audit in Vault's namespace; 'kubectl create token'
issues its token.

Without --chaos-mesh, failover and nightly inject no partition, zone loss or freeze, so they cannot certify Vault: their
best verdict is chosen-passed.`,
		Example: `  vaultproof setup audit -n vault --user alice@example.com | kubectl --context production apply -f -
  vaultproof setup audit --policy | vault policy write vaultproof-audit -`,
		Args: oneArg("job", "audit"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.readFlags(cmd, args); err != nil {
				return err
			}
			job := setup.Job(args[0])
			if err := checkSetupFlags(cmd, job); err != nil {
				return err
			}
			opts.Namespace, opts.Registry = c.options.Namespace, c.Registry
			opts.ClusterName, opts.Trials = c.options.ClusterName, c.options.Trials
			switch {
			case policy && revoke:
				return usageErrorf("--revoke does not apply to a policy: remove that with 'vault policy delete'")
			case policy:
				return c.printValue(strings.TrimSpace(job.Policy()), nil)
			case len(validation.IsDNS1123Label(opts.Namespace)) > 0:
				return usageErrorf("--namespace must be the name of Vault's namespace, not %q", opts.Namespace)
			case job != setup.Nightly && !revoke:
				return c.printValue(job.Manifests(opts))
			case !revoke && opts.Registry == "":
				return usageErrorf("--registry is required: pass the registry of 'vaultproof images push'")
			}
			return c.printValue(c.setupForCluster(cmd.Context(), job, opts, revoke))
		},
	}
	cmd.Flags().BoolVar(&policy, "policy", false, "print the Vault policy instead")
	cmd.Flags().StringVar(&opts.User, "user", "", "Kubernetes `USER` who gets the roles (default: a new service account)")
	cmd.Flags().BoolVar(&opts.ChaosMesh, "chaos-mesh", false, "add the roles for Chaos Mesh, which are equivalent to root on the nodes")
	cmd.Flags().BoolVar(&opts.NoSecrets, "no-secrets", false, "omit the audit's access to the Secrets in Vault's namespace")
	cmd.Flags().BoolVar(&revoke, "revoke", false, "print instead, for 'kubectl delete -f -', the job's bindings and its CronJob")
	c.useAs(cmd, "namespace", "Vault's `NAMESPACE` (required without --policy)")
	c.useAs(cmd, "registry", "`REGISTRY` with the CronJob's images")
	c.useAs(cmd, "cluster-name", "`NAME` of the cluster in the CronJob's alerts")
	c.useAs(cmd, "trials", "the CronJob's injections of each fault (default 5)")
	return c.use(cmd, "kubeconfig", "context")
}

func (c *Call) setupForCluster(ctx context.Context, job setup.Job, opts setup.Options, revoke bool) (string, error) {
	var cluster retrieve.Source
	config, err := fastConfig(c.selection())
	if err == nil {
		cluster, err = retrieve.From(config)
	}
	if err == nil {
		opts.Installed, err = retrieve.Find(ctx, cluster.Client, opts.Namespace)
	}
	if apierrors.IsNotFound(err) && !revoke {
		opts.CronJobs, err = retrieve.List(ctx, cluster.Client)
	}
	unread := err != nil && !apierrors.IsNotFound(err)
	switch {
	case unread && (revoke || c.onUserCluster()):
		return "", coded{fmt.Errorf("cannot read the cluster: %w; pass an administrator's --context", err), exitInfrastructure}
	case unread:
		slog.Warn("cannot read the cluster, so this output is for a new CronJob at 01:30: "+
			"if the cluster already has a nightly run, pass --context", "reason", err)
	case revoke:
		return job.Revocation(ctx, cluster.Client, opts)
	}
	return job.Manifests(opts)
}

// jobFlags has the flags that apply to each job, in addition to those that apply to all.
var jobFlags = map[setup.Job][]string{
	setup.Audit: {"user", "no-secrets"}, setup.Failover: {"user", "chaos-mesh"}, setup.Gate: {"user"}, setup.Upgrade: {"user"},
	setup.Drill: {"user"}, setup.Rollback: {"user"}, setup.Nightly: {"chaos-mesh", "registry", "cluster-name", "trials"},
}

// checkSetupFlags refuses an unknown job, and the flags that would have no effect on a job.
func checkSetupFlags(cmd *cobra.Command, job setup.Job) error {
	if jobFlags[job] == nil {
		return usageErrorf("unknown job %q%s", job, seeHelp(cmd))
	}
	for _, name := range slices.Concat(jobFlags[setup.Audit], jobFlags[setup.Nightly]) {
		if cmd.Flags().Changed(name) && !slices.Contains(jobFlags[job], name) {
			return usageErrorf("--%s does not apply to the job %s: remove it", name, job)
		}
	}
	user := cmd.Flag("user")
	if user.Changed && user.Value.String() == "" {
		return usageErrorf("--user is empty: pass the name that 'kubectl auth whoami' prints")
	}
	return nil
}
