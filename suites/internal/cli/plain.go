package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/fixtures/plain"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
)

// plainCommands manage the example of a Vault that is not hardened.
func (c *Call) plainCommands() []*cobra.Command {
	return []*cobra.Command{
		c.use(&cobra.Command{
			Use:     "plain",
			Short:   "Install an example Vault that is not hardened on the kind cluster",
			Long:    "Install a Vault with a Helm chart's defaults in namespace vault-plain of the kind cluster. Run 'vaultproof up' first.",
			Example: "  vaultproof plain\n  vaultproof certify --target fixtures/plain/target.yaml --profile smoke",
			Args:    noArgs,
			RunE:    c.action(c.plainUp),
		}, "cluster"),
		c.use(&cobra.Command{
			Use:     "plain-remove",
			Short:   "Delete the example Vault and its PVCs",
			Example: "  vaultproof plain-remove",
			Args:    noArgs,
			RunE:    c.action(c.plainRemove),
		}, "cluster"),
	}
}

func (c *Call) plainUp(ctx context.Context) error {
	config, err := c.kindConfig()
	if err != nil {
		return err
	}
	endpoint, err := container.Find(ctx)
	if errors.Is(err, container.ErrNotRunning) {
		return errors.New("the plain Vault stores its keys in the test Secret Manager, which is not running: run `vaultproof up` first")
	}
	if err != nil {
		return fmt.Errorf("finding the Secret Manager server: %w", err)
	}
	return plain.Up(ctx, config, plain.Custody{Admin: endpoint.Admin(), Project: endpoint.Project})
}

func (c *Call) plainRemove(ctx context.Context) error {
	config, err := c.kindConfig()
	if err != nil {
		return err
	}
	return plain.Remove(ctx, config)
}
