package suites_test

import (
	"net"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites"
)

// The checks run in the same suite as your own specs, which RunSpecs starts as usual.
func ExampleSpecs() {
	var _ = Describe("staging", func() {
		It("has a DNS record for Vault", func(ctx SpecContext) {
			Expect(net.DefaultResolver.LookupHost(ctx, "vault.example.com")).NotTo(BeEmpty())
		})

		suites.Specs(func() conformance.Options {
			opts := conformance.DefaultOptions()
			opts.Context, opts.Profile = "staging", "smoke"
			return opts
		})
	})
}
