package main_test

import (
	_ "embed"
	"os"
	"os/exec"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

//go:embed checkout.yaml
var manifest string

func TestCheckout(t *testing.T) {
	g, vault := NewWithT(t), vaulttest.Start(t, vaulttest.Options{})
	g.Expect(exec.Command("sh", "build.sh").Output()).NotTo(BeEmpty())
	vault.LoadImage(t, "checkout:test")
	tenant := vault.Tenant(t, "checkout")
	g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "price", map[string]any{"eur": 42})).NotTo(BeNil())

	vault.Verify(t, vaulttest.App{
		Tenant: tenant, Manifest: os.ExpandEnv(manifest),
		Pod: "deployment/checkout", Port: 8080, Paths: []string{"/pay", "/price"},
	})
}
