package cli

import (
	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

// The names of the jobs.
const auditName, failoverName, gateName, drillName = "audit", "failover", "gate", "drill"

var jobsByName = map[string]cmdline.Job{
	auditName: cmdline.Audit, failoverName: cmdline.Failover, gateName: cmdline.Gate, drillName: cmdline.Drill,
	certifyName: cmdline.Certify,
}

func (c *Call) auditCommand() *cobra.Command {
	return c.withProfile(&cobra.Command{
		Use:   auditName,
		Short: "Find what is insecure or about to break in a running Vault; only reads",
		Long: `Find what is insecure or about to break in a running Vault. The audit only reads, and does not test failover.
'vaultproof setup audit' prints the permissions that it requires.

Without --context or --kubeconfig, it audits the Vault of 'vaultproof up'. It never deploys one.
The report is written to latest in the artifacts directory.`,
		Example: "  vaultproof audit --context production -n vault --token-file audit.token",
	})
}

func (c *Call) failoverCommand() *cobra.Command {
	return c.withProfile(&cobra.Command{
		Use:   failoverName,
		Short: "Inject faults, and measure how long clients wait; causes outages",
		Long: `Inject faults while clients write, and verify routing, unsealing, key custody and that no write is lost.
All clients of the Vault see outages. 'vaultproof setup failover' prints the permissions that the test requires.

Without --context or --kubeconfig, it deploys and tests a Vault on a local kind cluster: that of --manifests, or else
the hardened one. The report is written to latest in the artifacts directory.`,
		Example: `  vaultproof failover --context staging -n vault --token-file failover.token --dry-run
  vaultproof failover --manifests new.yaml
  vaultproof failover --context staging --token-file failover.token --faults zone-loss,stalled-disk --hold 10m`,
	})
}

// withProfile makes a job run the profile of its name. It accepts the flags of every profile, and shows its own.
func (c *Call) withProfile(job *cobra.Command) *cobra.Command {
	job.Args = noArgs
	job.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("profile") { // an audit must never inject faults
			return usageErrorf("%s always runs the profile %[1]s: omit --profile, or use certify", cmd.Name())
		}
		return cmd.Flags().Set("profile", cmd.Name())
	}
	for _, f := range c.flags.All {
		if f.TakenBy(cmdline.Certify) && !f.TakenBy(jobsByName[job.Name()]) {
			hidden := *c.shared.Lookup(f.Name) // other commands show it
			hidden.Hidden = true
			job.Flags().AddFlag(&hidden)
		}
	}
	return c.runningChecks(job)
}
