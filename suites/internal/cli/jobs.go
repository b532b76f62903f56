package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file has the commands of the main jobs. Most call a more general command, and have a shorter help.

const auditName, failoverName = "audit", "failover"

func (c *Call) auditCommand() *cobra.Command {
	return c.withProfile(&cobra.Command{
		Use:   auditName,
		Short: "Find what is insecure or about to break in a running Vault; only reads",
		Long: `Find what is insecure or about to break in a running Vault. The audit only reads, and does not test failover.
'vaultproof setup audit' prints the permissions that it requires.

This is 'certify --profile audit'. 'vaultproof certify --help' lists the less common flags.
Without --context or --kubeconfig, it audits the Vault of 'vaultproof up'. It never deploys one.`,
		Example: "  vaultproof audit --context production -n vault --token-file audit.token",
	}, "context kubeconfig namespace token-file token-from-env target accepted write-accepted artifacts output")
}

func (c *Call) failoverCommand() *cobra.Command {
	return c.withProfile(&cobra.Command{
		Use:   failoverName,
		Short: "Inject faults, and measure how long clients wait; causes outages",
		Long: `Inject faults while clients write, and verify routing, unsealing, key custody and that no write is lost.
All clients of the Vault see outages. 'vaultproof setup failover' prints the permissions that the test requires.

This is 'certify --profile failover'. 'vaultproof certify --help' lists the less common flags.
Without --context or --kubeconfig, it deploys and tests a Vault on a local kind cluster.`,
		Example: `  vaultproof failover --context staging -n vault --token-file failover.token --dry-run
  vaultproof failover --manifests new.yaml
  vaultproof failover --context staging --token-file failover.token --faults zone-loss,stalled-disk --hold 10m`,
	}, "context kubeconfig namespace token-file target manifests dry-run yes trials unseal faults hold prometheus")
}

// withProfile makes job call certify with the profile of the job's name.
func (c *Call) withProfile(job *cobra.Command, shown string) *cobra.Command {
	job.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("profile") { // an audit must never inject faults
			return usageErrorf("%s always runs the profile %[1]s: omit --profile, or use certify", cmd.Name())
		}
		return cmd.Flags().Set("profile", cmd.Name())
	}
	return callWithFlags(job, c.certifyCommand(), shown)
}

// callWithFlags makes job run the general command. It accepts all of that command's flags, but shows only some.
func callWithFlags(job, general *cobra.Command, shown string) *cobra.Command {
	job.Args, job.RunE = noArgs, general.RunE
	general.Flags().VisitAll(func(f *pflag.Flag) {
		own := *f // other commands share f
		own.Hidden = !slices.Contains(strings.Fields(shown), f.Name)
		job.Flags().AddFlag(&own)
		complete, ok := general.GetFlagCompletionFunc(f.Name)
		if ok {
			_ = job.RegisterFlagCompletionFunc(f.Name, complete) // the flag exists
		}
	})
	return job
}
