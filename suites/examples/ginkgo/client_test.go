package ginkgo_test

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

func TestClient(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "client")
}

var vault *vaulttest.Vault

var _ = BeforeSuite(func() { vault = vaulttest.Start(GinkgoT(), vaulttest.Options{}) })

var _ = DescribeTable("a client in the test process recovers", func(fault vaulttest.Fault) {
	client := vault.Client(GinkgoT())
	Expect(vault.Inject(GinkgoT(), fault, func(ctx context.Context) error {
		_, err := client.Sys().ListMountsWithContext(ctx)
		return err
	})).To(vaulttest.RecoverWithin(30 * time.Second))
},
	Entry("from the deletion of the active pod", vaulttest.Fault(vaulttest.DeleteActive)),
	Entry("from a restart of all pods", vaulttest.Fault(vaulttest.RestartAll)),
)
