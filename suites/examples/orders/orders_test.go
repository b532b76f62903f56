package main_test

import (
	_ "embed"
	"os/exec"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

//go:embed orders.yaml
var manifest string

func TestOrders(t *testing.T) {
	vault := vaulttest.Start(t, vaulttest.Options{})
	NewWithT(t).Expect(exec.Command("sh", "build.sh").Output()).NotTo(BeEmpty())
	vault.LoadImage(t, "orders:test")
	tenant := vault.TenantWith(t, "orders", vaulttest.TenantOptions{PostgreSQL: true})

	vault.Verify(t, vaulttest.App{
		Tenant: tenant, Manifest: manifest,
		Pod: "deployment/orders", Port: 8080, Paths: []string{"/orders"},
	})
}
