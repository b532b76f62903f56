package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/stack"
)

// kindCommands manage the local kind cluster.
func (c *Call) kindCommands() []*cobra.Command {
	return []*cobra.Command{
		c.use(c.use(&cobra.Command{
			Use:   "up",
			Short: "Create the kind cluster and deploy the hardened Vault",
			Long: `Create the kind cluster and deploy the hardened Vault, a test Secret Manager and Chaos Mesh.
Parts that are up to date are left unchanged. Requires Linux and Docker.`,
			Example: "  vaultproof up",
			Args:    noArgs,
			RunE:    c.lockedAction(c.setUp(func(ctx context.Context) error { return c.Env.Up(ctx) })),
		}, kindFlags...), "vault-version", "seal", "kubernetes-version", "patches"),
		c.use(&cobra.Command{
			Use:     "kubeconfig",
			Short:   "Print the path of the kind cluster's kubeconfig",
			Example: `  kubectl --kubeconfig "$(vaultproof kubeconfig)" get pods -n vault`,
			Args:    noArgs,
			RunE:    c.action(func(context.Context) error { return c.printValue(c.Env.Kubeconfig()) }),
		}, "cluster"),
		c.use(&cobra.Command{
			Use:     "cluster-down",
			Short:   "Delete the kind cluster, the tenant cluster and the test Secret Manager",
			Example: "  vaultproof cluster-down",
			Args:    noArgs,
			RunE:    c.lockedAction(func(ctx context.Context) error { return c.Env.Down(ctx) }),
		}, "cluster"),
		c.use(c.use(&cobra.Command{
			Use:   "clean",
			Short: "Delete the kind clusters and the results of all runs",
			Long: `Undo leftover faults, then delete the kind cluster, the tenant cluster, the test Secret Manager and
the results of all runs. The image cache is kept.

With --context or --kubeconfig, undo leftover faults in that cluster and delete the results.
No cluster is deleted.`,
			Example: "  vaultproof clean",
			Args:    noArgs,
			RunE:    c.lockedAction(func(ctx context.Context) error { return c.Env.Clean(ctx) }),
		}, clusterFlags...), "artifacts"),
	}
}

func (c *Call) recoverCommand() *cobra.Command {
	return c.use(c.use(&cobra.Command{
		Use:   "recover",
		Short: "Undo the faults that an interrupted run left behind",
		Long: `Undo what an interrupted run left behind, such as Chaos Mesh objects, cordoned nodes and test pods.
Use the same --artifacts directory as the run, because it contains the journal of the faults.

'recover' keeps an operator's later change, such as a seal or an edited Role, and then reports 'recovered in part'.
It unseals a pod only if the killed run restarted it, and Vault's log (at level 'info') or the readiness probe
proves that it has been sealed ever since. That can restore the Raft quorum, even if an operator sealed other pods.

To remove the role for test logins, 'recover' reads a Vault token from the same source as the killed run.`,
		Example: "  vaultproof recover --context staging",
		Args:    noArgs,
		RunE:    c.action(func(ctx context.Context) error { return c.Env.Recover(ctx) }),
	}, clusterFlags...), "artifacts")
}

// lockedAction is action for a command that changes the kind cluster, which only one process may do at a time.
func (c *Call) lockedAction(do func(context.Context) error) func(*cobra.Command, []string) error {
	return c.action(func(ctx context.Context) error {
		unlock, err := c.Env.Lock(ctx)
		if err != nil {
			return err
		}
		defer unlock()
		return do(ctx)
	})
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
	if err := c.Env.UsePatches(ctx, c.Kind.Patches); err != nil {
		return usageErrorf("--patches: %w", err)
	}
	return nil
}
