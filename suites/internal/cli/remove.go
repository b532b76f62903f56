package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/deploy/stack"
)

func (c *Call) removeCommand() *cobra.Command {
	opts := installer.RemoveOptions{Out: c.Out}
	var confirm string
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "Remove a Vault that vaultproof deployed from your cluster",
		Long: `Remove what 'vaultproof deploy' created. Vault's data and keys are kept unless you pass --data and --keys.
Its snapshots are deleted only together with the keys. Requires --context or --kubeconfig.

- A later 'deploy' reuses data that was kept, with the image that last used it.
- 'remove' never changes a Cloud KMS key.
- With only --data, or if a key is kept, it keeps the snapshots and any PVC that holds them, and prints the command
  that deletes them. You can then restore one, but a new Vault needs a different custody.prefix.
- --keys keeps a secret that you added a version to, and prints the command that deletes it. 'remove' also keeps
  what a restored Vault needs.
- Volumes with the reclaim policy Retain are kept, as are objects that vaultproof did not create, a namespace that
  may contain any, and Chaos Mesh while something depends on it.`,
		Example: `  # Remove Vault, and keep its data and keys
  vaultproof remove --context staging

  # Also delete the data, the keys and the snapshots, permanently
  vaultproof remove --context staging -n vault --data --keys --confirm vault`,
		Args: noArgs,
		RunE: c.action(func(ctx context.Context) error {
			opts.Namespace, opts.Custody = cmp.Or(c.options.Namespace, stack.DefaultNamespace), c.options.CustodyEndpoint
			if (opts.Data || opts.Keys) && confirm != opts.Namespace {
				what := "the data"
				if opts.Keys {
					what = "the data, the keys and the snapshots"
				}
				return usageErrorf("this permanently deletes %s of the Vault in namespace %s: to proceed, add --confirm %[2]s; "+
					"to select another Vault, pass -n", what, opts.Namespace)
			}
			if opts.Keys && !opts.Data {
				return usageErrorf("--keys without --data would leave data that can never be decrypted: add --data, or keep the keys")
			}
			if err := c.requireUserCluster("cluster-down"); err != nil {
				return err
			}
			return withInstallerCode(c.installer().Remove(ctx, opts))
		}),
	}
	cmd.Flags().BoolVar(&opts.Data, "data", false, "also delete Vault's PVCs, permanently; its snapshots are kept")
	cmd.Flags().BoolVar(&opts.Keys, "keys", false, "also delete the keys in the key store and the snapshots, permanently; with a Shamir seal, no copy of a snapshot can be restored afterward")
	cmd.Flags().StringVar(&confirm, "confirm", "", "repeat the `NAMESPACE` to confirm --data and --keys")
	c.useAs(cmd, "namespace", stackNamespaceUsage)
	return c.use(cmd, "kubeconfig", "context", "custody-endpoint")
}
