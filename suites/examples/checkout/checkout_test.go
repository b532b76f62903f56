package main_test

import (
	_ "embed"
	"os"
	"os/exec"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

//go:embed checkout.yaml
var manifest string

func TestCheckout(t *testing.T) {
	g, vault := NewWithT(t), vaulttest.Start(t, vaulttest.Options{})
	g.Expect(exec.Command("sh", "build.sh").Output()).NotTo(BeEmpty())
	vault.LoadImage(t, "checkout:test")
	tenant := vault.TenantWith(t, "checkout", vaulttest.TenantOptions{TokenTTL: 10 * time.Second})
	g.Expect(tenant.Client.KVv2(tenant.KV).Put(t.Context(), "price", map[string]any{"eur": 42})).NotTo(BeNil())
	vault.Apply(t, tenant.Namespace, os.ExpandEnv(manifest))
	url := "http://" + vault.Forward(t, tenant.Namespace, "deployment/checkout", 8080)
	apps := vaulttest.Apps{"pay": vaulttest.Get(url + "/pay"), "price": vaulttest.Get(url + "/price")}

	for _, scenario := range []vaulttest.Scenario{
		{Fault: vaulttest.KillActive}, {Fault: vaulttest.DeleteActive}, {Fault: vaulttest.DrainActive},
		{Fault: vaulttest.PartitionActive}, {Fault: vaulttest.RestartAll}, {Fault: vaulttest.RollingRestart},
		{Fault: tenant.RevokeTokens},
		{Fault: vaulttest.SealAll, Hold: 10 * time.Second},
		{Fault: vaulttest.Unreachable, Hold: time.Minute},
	} {
		results := vault.RunAll(t, scenario, apps)
		g.Expect(results["pay"]).To(vaulttest.ResumeWithin(10 * time.Second))   // needs Vault
		g.Expect(results["price"]).To(vaulttest.RecoverWithin(5 * time.Second)) // is cached
	}
}
