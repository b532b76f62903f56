package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

func (c *Call) migrateCommand() *cobra.Command {
	var opts installer.MigrateOptions
	opts.Out = c.Out
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Deploy the hardened Vault with the data of an existing Vault",
		Long: `Deploy a new hardened Vault, restore the Raft snapshot of an existing Shamir Vault into it, and replace its keys.
The source is not contacted. The new Vault reaches no backend until you run 'deploy --source-stopped'.
After an interruption, run the command again. Requires --context or --kubeconfig.

What becomes of the source's settings:
- Its unseal keys are never stored. After a rotation of the encryption key, which takes two minutes, five new keys
  replace them.
- Without --revoke-root-tokens, its root tokens stay valid, and 'certify' fails.
- --remove-audit-devices is required unless they write only to stdout, without log_raw. The stack enables its own.
- Its policies, token roles and autopilot settings are kept.`,
		Example: `  # Verify the snapshot and the keys, and list the source's root tokens and audit devices
  vaultproof migrate --context staging --config stack.yaml --from-snapshot old.snap --keys-file old.keys --dry-run`,
		Args: noArgs,
		RunE: c.action(func(ctx context.Context) error {
			opts.Snapshot, opts.KeysFile, opts.DryRun = c.Upgrade.Snapshot, c.options.KeysFile, c.options.DryRun
			if opts.Snapshot == "" || opts.KeysFile == "" {
				return usageErrorf("--from-snapshot and --keys-file are required")
			}
			if !c.onUserCluster() {
				return usageErrorf("migrate requires --context NAME or --kubeconfig FILE for the cluster of the new Vault")
			}
			if err := c.checkStdin(opts.Snapshot); err != nil {
				return coded{err, exitUsage}
			}
			opts.Flags = c.givenFlags()
			return withInstallerCode(c.installer().Migrate(ctx, opts))
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.Settings, "config", "", "YAML `FILE` with the settings; see 'deploy --example'")
	c.useAs(cmd, "from-snapshot", "`FILE` from 'vault operator raft snapshot save', or - for standard input (required)")
	c.useAs(cmd, "keys-file", "`PATH` of the source's unseal keys: "+cmdline.KeyForms+" (required)")
	flags.StringVar(&opts.TokenFile, "admin-token-file", "",
		"`FILE` with a token of the source that can update sys/generate-root/*; required from Vault 2.0")
	flags.BoolVar(&opts.RevokeRootTokens, "revoke-root-tokens", false,
		"in the new Vault, revoke the source's root tokens and their leases, but not their child tokens")
	flags.BoolVar(&opts.RemoveAuditDevices, "remove-audit-devices", false, "in the new Vault, remove the source's audit devices")
	flags.DurationVar(&opts.Timeout, "timeout", 30*time.Minute, "`DURATION` allowed for uploading and restoring the snapshot")
	c.useAs(cmd, "dry-run", "verify the files and the prerequisites without deploying; temporary test pods may be started")
	c.useAs(cmd, "namespace", stackNamespaceUsage)
	return c.use(cmd, "kubeconfig", "context", "registry")
}
