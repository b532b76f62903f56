// Package vaulttest deploys a hardened Vault for a Go test, certifies it, and tests your application while that Vault
// fails over. It is the package to start with:
//
//	func TestVault(t *testing.T) {
//		vault := vaulttest.Start(t, vaulttest.Options{})
//		vault.Tenant(t, "shop")
//		vault.Certify(t, "quick")
//	}
//
// Run it with `go test -v -timeout 30m`. [Options] moves the test from a local kind cluster to your own, or to your
// manifests. In Ginkgo, pass GinkgoT() in BeforeSuite. With e2e-framework, use [Setup] and [Finish].
//
// [Vault.Inject] calls your function throughout a fault, and reports its outage next to Vault's:
//
//	result := vault.Inject(t, vaulttest.KillActive, app.ReadSecret)
//	g.Expect(result).To(vaulttest.RecoverWithin(10 * time.Second))
//
// [Vault.Run] holds a fault for a stated time. [Vault.LoadImage], [Vault.Apply] and [Vault.Forward] run your own image
// in a tenant's namespace, and [Main] shares one Vault between the tests of a package.
package vaulttest
