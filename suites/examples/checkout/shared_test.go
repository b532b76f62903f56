package main_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// All tests of this package share one Vault, including TestCheckout, which calls Start.
func TestMain(m *testing.M) {
	os.Exit(vaulttest.Main(m, vaulttest.Options{RecoveryTimeout: 20 * time.Second}))
}

// shop is a tenant that can run variants of the application.
type shop struct {
	vault *vaulttest.Vault
	vaulttest.Tenant
}

func newShop(t *testing.T, name string) shop {
	g, vault := NewWithT(t), vaulttest.Shared(t)
	g.Expect(exec.Command("sh", "build.sh").Output()).NotTo(BeEmpty())
	vault.LoadImage(t, "checkout:test")
	tenant := vault.TenantWith(t, name, vaulttest.TenantOptions{TokenTTL: 10 * time.Second})
	g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "price", map[string]any{"eur": 42})).NotTo(BeNil())
	return shop{vault, tenant}
}

// deploy starts a variant until t ends, and returns its URL.
func (s shop) deploy(t *testing.T, name, bug string) string {
	variant := strings.NewReplacer("checkout}", name+"}", "${CHECKOUT_BUG}", bug)
	s.vault.Apply(t, s.Namespace, variant.Replace(manifest))
	return "http://" + s.vault.Forward(t, s.Namespace, "deployment/"+name, 8080)
}
