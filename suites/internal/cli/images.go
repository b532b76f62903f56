package cli

import (
	"context"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

func (c *Call) imagesCommand() *cobra.Command {
	cmd := c.use(&cobra.Command{
		Use:   "images",
		Short: "Build, list or push the container images",
		Long:  "Without a subcommand, build or pull every image that the kind cluster needs.",
		Example: `  # Prepare the images of the kind cluster
  vaultproof images`,
		RunE: c.action(c.setUp(func(ctx context.Context) error {
			_, err := c.Env.Images(ctx)
			return err
		})),
	}, "images", "registry", "kubernetes-version")
	cmd.AddCommand(c.pushCommand(), c.use(&cobra.Command{
		Use:     "list",
		Short:   "List the images that a cluster pulls, and their purpose",
		Example: "  vaultproof images list --registry registry.example.com/vault",
		Args:    noArgs,
		RunE:    c.action(c.listImages),
	}, "registry"))
	return cmd
}

func (c *Call) listImages(context.Context) error {
	out := tabwriter.NewWriter(c.Out, 0, 4, 2, ' ', 0)
	for _, p := range images.Publishable() {
		name, _, _ := strings.Cut(p.Ref, "@")
		fmt.Fprintf(out, "%s\t%s\n", kube.InRegistry(c.Registry, name), p.For)
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("printing the images: %w", err)
	}
	return nil
}

func (c *Call) pushCommand() *cobra.Command {
	opts := installer.PushOptions{Digests: c.Out}
	// Not pflag's slices, which append when a flag is repeated: the last value wins, as for every other flag.
	var archs, only string
	cmd := &cobra.Command{
		Use:   "push REGISTRY",
		Short: "Push the images to your registry and record their digests",
		Long: `Compile vaultproof's own images, and copy the others with the same names and digests. This uses Docker's
credentials. An image that cannot be copied is an error. For a test cluster without access to the official registries,
--images build pushes older substitutes instead, which lack security fixes.

An archive from 'make release' can push vaultproof's images only for its own architecture, and lacks the suites'
image; use 'make install' for the rest. Each image has a CycloneDX SBOM as an OCI referrer ('oras discover IMAGE
--platform linux/amd64').`,
		Example: `  vaultproof images push registry.example.com/vault --lock images.lock

  # Add another version of Vault, for an upgrade or a restore
  vaultproof images push registry.example.com/vault --lock images.lock --only hashicorp/vault --vault-version 2.0.4`,
		Args: oneArg("registry", "registry.example.com/vault"),
		RunE: c.action(func(ctx context.Context) error {
			opts.Registry, opts.Archs = c.args[0], strings.Split(archs, ",")
			if only != "" {
				opts.Only = strings.Split(only, ",")
			}
			opts.From, opts.VaultVersion, opts.Mode = c.Registry, c.Kind.VaultVersion, c.Kind.Images
			opts.Builder, opts.Out = c.Env.Builder(), c.stderr
			return withInstallerCode(installer.PushImages(ctx, opts))
		}),
	}
	cmd.Flags().StringVar(&archs, "arch", strings.Join(images.Architectures, ","), "comma-separated `ARCHITECTURES` to push")
	cmd.Flags().StringVar(&opts.Lock, "lock", "", "write the digests to `FILE` instead of standard output; it keeps its other images")
	cmd.Flags().BoolVar(&opts.Kind, "kind", false, "also push the images that the kind cluster needs with --images pull")
	cmd.Flags().StringVar(&only, "only", "", "push only the images whose names match these comma-separated `GLOBS`, such as vaultproof/*,traefik; a name with its tag selects that version")
	c.useAs(cmd, "registry", "`REGISTRY` from which third-party images are copied (default: the official registries)")
	c.useAs(cmd, "vault-version", "`VERSION` of Vault's official image to copy (default: "+images.DefaultVault+")")
	return c.use(cmd, "images", "kubernetes-version")
}
