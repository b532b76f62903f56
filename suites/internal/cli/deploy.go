package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

const stackNamespaceUsage = "Vault's `NAMESPACE` (default: " + stack.DefaultNamespace + ")"

func (c *Call) deployCommand() *cobra.Command {
	opts := installer.DeployOptions{Out: c.Out}
	var example, printObjects bool
	cmd := &cobra.Command{
		Use:   "deploy",
		Short: "Deploy the hardened Vault to your cluster, or update it",
		Long: `Check the prerequisites of your cluster, print what will change, and deploy the hardened Vault.
Settings come from the file in --config; flags override them. Requires --context or --kubeconfig,
except with --print-objects.

When it updates a stack:
- It replaces changed pods one at a time. The active pod is last if you may delete pods, so that the leader changes
  once. It stops if a new pod does not become ready, or would not return.
- It refuses another version of Vault, another project or prefix for its keys, a Vault that was scaled to zero, a
  running or incomplete upgrade, and an existing namespace that contains other pods or does not enforce Pod Security
  restricted.

Patches in the settings file:
- Patches apply in order, after all other settings. 'target' has the fields group, version, kind, name, namespace
  and labelSelector. Unlike in Kustomize, lists keep their order, and new items go last.
- Nothing is deployed if a patch matches no object, breaks a startup rule, or leaves the pods unschedulable.
- A patch cannot add, delete or rename objects, or change the replicas, the seal or Vault's image. It does not apply
  to add-ons, Secrets, or the ConfigMaps vault-ca and vault-custody.`,
		Example: `  # Create a settings file to edit
  test -e stack.yaml || vaultproof deploy --example > stack.yaml

  # Check the prerequisites and show the changes
  vaultproof deploy --context staging --config stack.yaml --dry-run

  # Save the objects, with your patches applied, for review
  vaultproof deploy --context staging --config stack.yaml --dry-run --print-objects > objects.yaml

  # Print manifests for Argo CD or Flux, without a cluster
  vaultproof deploy --config stack.yaml --print-objects > new.yaml && mv new.yaml vault.yaml

  # Deploy; this changes the cluster
  vaultproof deploy --context staging --config stack.yaml`,
		Args: noArgs,
		RunE: c.action(func(ctx context.Context) error {
			if example {
				_, err := fmt.Fprint(c.Out, installer.Example)
				return err
			}
			opts.Flags, opts.DryRun = c.givenFlags(), c.options.DryRun
			if printObjects {
				opts.Objects, opts.Out = c.Out, c.stderr
			}
			if printObjects && !c.onUserCluster() {
				return withInstallerCode(c.installer().PrintManifests(ctx, opts))
			}
			if printObjects && !opts.DryRun {
				return usageErrorf("--print-objects requires --dry-run if a cluster is selected")
			}
			if err := c.requireUserCluster("up"); err != nil {
				return err
			}
			return withInstallerCode(c.installer().Deploy(ctx, opts))
		}),
	}
	cmd.Flags().StringVar(&opts.Settings, "config", "", "YAML `FILE` with the settings; see --example")
	cmd.Flags().BoolVar(&example, "example", false, "print a commented settings file and exit")
	c.useAs(cmd, "dry-run", "print missing prerequisites and pending changes without deploying; temporary test pods may be started")
	cmd.Flags().BoolVar(&opts.ForRestore, "for-restore", false,
		"wait only until the pods run: with the keys of a lost Vault, they stay empty until you restore a snapshot; "+
			"requires that Vault's version and seal")
	cmd.Flags().BoolVar(&opts.SourceStopped, "source-stopped", false,
		"confirm that the source of a copy is permanently stopped, so that the copy can connect to its backends")
	cmd.Flags().BoolVar(&printObjects, "print-objects", false,
		"print Vault's objects as YAML, without Secrets, and all other output to standard error; "+
			"requires --dry-run with a cluster, and the version and the seal without one")
	installer.AddFlags(cmd.Flags())
	c.useAs(cmd, "namespace", stackNamespaceUsage)
	c.useAs(cmd, "vault-version", "`VERSION` of a new Vault (default: "+images.DefaultVault+"); to change that of an existing one, use 'upgrade run'")
	c.useAs(cmd, "custody-endpoint", "`HOST:PORT` at which the pods reach a server with the Secret Manager API (default: Google's)")
	return c.use(cmd, "kubeconfig", "context", "registry", "seal")
}

func (c *Call) installer() installer.Installer {
	return installer.Installer{Cluster: c.selection(), Startup: lint.Startup{}, Gates: run.LintGates{}}
}
