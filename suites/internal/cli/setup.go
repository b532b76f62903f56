package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
	"github.com/vaultproof/vaultproof/suites/internal/cli/setup"
	"github.com/vaultproof/vaultproof/suites/internal/drill"
)

func (c *Call) setupCommand() *cobra.Command {
	var opts setup.Options
	var policy, revoke bool
	cmd := &cobra.Command{
		Use:   "setup JOB",
		Short: "Print the Kubernetes objects or the Vault policy that a job needs",
		Long: `Print the least permissions for a job, and for nightly also the CronJob. This command changes nothing.
JOB is audit, failover, gate, drill, upgrade or rollback. The roles of gate and drill require Kubernetes 1.30 or later.

To schedule a job, JOB is 'nightly audit', 'nightly drill BACKUP' or 'nightly failover', which 'nightly' also means.
BACKUP is a gs:// or s3:// prefix; the hardened stack needs none. The drill reads its keys from the stack's key store,
or else from the Secret vaultproof-system/vaultproof-drill-NAMESPACE-keys.
The nightly jobs and --revoke read the cluster, by default that of kubectl's current context.

--user takes the name that 'kubectl auth whoami' prints. Without it, the roles go to the service account
vaultproof-system/vaultproof, or for an audit to vaultproof-audit in Vault's namespace; 'kubectl create token'
issues its token.

Without --chaos-mesh, failover and nightly inject no partition, zone loss or freeze, so they cannot certify Vault: their
best verdict is chosen-passed.`,
		Example: `  vaultproof setup audit -n vault --user alice@example.com | kubectl --context production apply -f -
  vaultproof setup audit --policy | vault policy write vaultproof-audit -
  vaultproof setup nightly drill s3://backups/vault -n vault --registry registry.example.com`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.readFlags(cmd, args); err != nil {
				return err
			}
			job, backup, err := setupJob(cmd, args)
			if err != nil {
				return err
			}
			opts.Backup, opts.Namespace, opts.Registry = backup, c.options.Namespace, c.Registry
			opts.ClusterName, opts.Trials = c.options.ClusterName, c.options.Trials
			switch {
			case policy && revoke:
				return usageErrorf("--revoke does not apply to a policy: remove that with 'vault policy delete'")
			case policy && job == setup.NightlyDrill:
				return usageErrorf("a nightly drill does not log in to Vault, so it needs no policy")
			case policy:
				return c.printValue(strings.TrimSpace(job.Policy()), nil)
			case len(validation.IsDNS1123Label(opts.Namespace)) > 0:
				return usageErrorf("--namespace must be the name of Vault's namespace, not %q", opts.Namespace)
			case !job.Scheduled() && !revoke:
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
	cmd.Flags().BoolVar(&opts.AllowSealAccess, "allow-seal-access", false, "pass this flag to the nightly drill, for a Vault with auto-unseal")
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
	if err == nil && job.Scheduled() {
		err = job.Inspect(ctx, cluster.Client, &opts)
	}
	switch {
	case err != nil && (revoke || c.onUserCluster()):
		return "", coded{fmt.Errorf("cannot read the cluster: %w; pass an administrator's --context", err), exitInfrastructure}
	case revoke:
		return job.Revocation(ctx, cluster.Client, opts)
	case job == setup.NightlyDrill && opts.Backup == "" && !opts.Stack:
		return "", usageErrorf("no hardened stack was found in namespace %s: pass the gs:// or s3:// prefix of "+
			"the backups, or check --context", opts.Namespace)
	case err != nil:
		slog.Warn("cannot read the cluster, so this output is for a new CronJob at its default time: "+
			"if the cluster already has a nightly job, or for the hardened stack, pass --context", "reason", err)
	}
	return job.Manifests(opts)
}

// setupJob returns the job that the arguments name, and the backup of a nightly drill.
func setupJob(cmd *cobra.Command, args []string) (job setup.Job, backup string, err error) {
	job = setup.Job(strings.Join(args, " "))
	switch {
	case job == "nightly failover":
		job = setup.Nightly
	case len(args) == 3 && args[0] == "nightly" && args[1] == "drill":
		job, backup = setup.NightlyDrill, args[2]
		if !strings.Contains(backup, "://") || drill.CheckBackup(backup) != nil {
			return "", "", usageErrorf("the backup must be gs://BUCKET/PREFIX or s3://BUCKET/PREFIX, without credentials or a port")
		}
	case len(args) == 0 || args[0] != "nightly":
		err = oneArg("job", "audit")(cmd, args)
	}
	return job, backup, cmp.Or(err, checkSetupFlags(cmd, job))
}

// jobFlags has the flags that apply to each job, in addition to those that apply to all.
var jobFlags = map[setup.Job][]string{
	setup.Audit: {"user", "no-secrets"}, setup.Failover: {"user", "chaos-mesh"}, setup.Gate: {"user"}, setup.Upgrade: {"user"},
	setup.Drill: {"user"}, setup.Rollback: {"user"},
	setup.Nightly:      {"registry", "cluster-name", "chaos-mesh", "trials"},
	setup.NightlyAudit: {"registry", "cluster-name", "no-secrets"},
	setup.NightlyDrill: {"registry", "cluster-name", "allow-seal-access"},
}

// checkSetupFlags refuses an unknown job, and the flags that would have no effect on a job.
func checkSetupFlags(cmd *cobra.Command, job setup.Job) error {
	if jobFlags[job] == nil {
		return usageErrorf("unknown job %q%s", job, seeHelp(cmd))
	}
	for _, name := range slices.Concat(jobFlags[setup.Audit], jobFlags[setup.Nightly], jobFlags[setup.NightlyDrill]) {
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
