package vault_test

import (
	"testing"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestVault(t *testing.T) {
	vault := vaulttest.Start(t, vaulttest.Options{})
	vault.Tenant(t, "shop")
	vault.Certify(t, "quick")
}
