package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

func (c *Call) upgradeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Run or watch an upgrade of Vault under load",
		Long: `Upgrade a Vault under load, after 'vaultproof gate' has answered GO. 'upgrade gate' is that same command.
Only 'upgrade run' replaces the pods of your Vault.

Exit codes: 0 go, 1 no go, 2 inconclusive, 3 infrastructure failure.`,
		Example: "  vaultproof upgrade run --context staging --token-from-env --to 2.0.4 --dry-run",
		RunE:    requireSubcommand,
	}
	cmd.AddCommand(c.gateCommand(), c.runCommand(), c.watchCommand())
	return cmd
}

// requireVersion fails unless --to or another flag selects what is upgraded.
func (c *Call) requireVersion() error {
	if c.Upgrade.To == "" && !c.cmd.Flags().Changed(kubernetesVersionFlag) && !c.usesManifests() {
		return fmt.Errorf("--to is required: for example, %s --to 2.0.4", c.cmd.CommandPath())
	}
	return nil
}

// checkOptions configures the check, which the gate and upgrade run perform.
func (c *Call) checkOptions() upgrade.Options {
	return upgrade.Options{
		To: c.Upgrade.To, Changes: c.Upgrade.Changes, BreakGlass: c.Upgrade.BreakGlass, TestPod: c.Upgrade.TestPod, Registry: c.Registry,
	}
}

// copyOptions configures the isolated copies of the gate or the drill.
func (c *Call) copyOptions() (vaultcopy.Options, error) {
	copies := c.Copies
	if !copies.AllowSealAccess && (copies.SealSecret != "" || len(copies.SealAddresses) > 0) {
		return vaultcopy.Options{}, errors.New("--seal-secret and --seal-address require --allow-seal-access")
	}
	return vaultcopy.Options{
		Timeout: copies.Timeout, MaxAge: copies.MaxAge, Registry: c.Registry, ProberImage: c.options.ProberImage,
		AllowSealAccess: copies.AllowSealAccess, SealSecret: copies.SealSecret, SealAddresses: copies.SealAddresses,
	}, nil
}
