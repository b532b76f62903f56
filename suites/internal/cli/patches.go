package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/stack"
)

func addPatchesFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().String("patches", "", "apply the patches in the settings `FILE` of 'deploy' to the hardened Vault on the kind cluster")
	return cmd
}

// usePatches reads --patches, and refuses it for a Vault that the command does not deploy.
func (c *Call) usePatches(ctx context.Context) error {
	if !c.cmd.Flags().Changed("patches") {
		return nil
	}
	otherNamespace := cmp.Or(c.options.Namespace, stack.DefaultNamespace) != stack.DefaultNamespace
	if c.onUserCluster() || c.usesManifests() || c.options.TargetFile != "" || otherNamespace {
		return usageErrorf("--patches changes only the hardened Vault on the kind cluster: " +
			"omit --kubeconfig, --context, --manifests, --target and --namespace")
	}
	if err := c.Env.UsePatches(ctx, c.cmd.Flag("patches").Value.String()); err != nil {
		return usageErrorf("--patches: %w", err)
	}
	return nil
}
