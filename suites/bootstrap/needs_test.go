package bootstrap

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// A valid root token or an unauthenticated rekey endpoint is a risk regardless of how Vault is unsealed.
func TestChecksOfVaultItselfDoNotRequireTheSidecar(t *testing.T) {
	for _, c := range conformance.Checks() {
		if c.Area != area {
			continue
		}
		ofAll := slices.Contains([]string{"BOOT-01", "BOOT-08", "BOOT-09"}, c.ID)
		if c.Needs.Include(conformance.NeedBootstrap) == ofAll {
			t.Errorf("%s applies to every Vault: %t, want %t", c.ID, !ofAll, ofAll)
		}
	}
}
