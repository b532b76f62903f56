// This Ginkgo suite kills Vault's active pod, drains its node, partitions its zone and stalls its disk. It also drains
// the node while the key store is down. Copy it to start your own.
//
//	go test ./suites/story -v -timeout 0 -args --kind --ginkgo.v
//	go run github.com/onsi/ginkgo/v2/ginkgo -v ./suites/story -- --context staging --token-from-env
//
// The first command deploys the hardened stack on kind. The second tests the Vault in your cluster, whose clients all
// see the faults. The partition and the stalled disk require Chaos Mesh.
package story_test

import (
	"context"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vaultmatch"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

var (
	options vaulttest.Options
	vault   *vaulttest.Vault
	tenant  vaulttest.Tenant
)

func init() { vaulttest.RegisterFlags() }

func TestStory(t *testing.T) {
	options = vaulttest.OptionsFromFlags(t) // skips the suite in a plain `go test ./...`
	RegisterFailHandler(Fail)
	SetDefaultEventuallyTimeout(30 * time.Second)
	SetDefaultEventuallyPollingInterval(time.Second)
	EnforceDefaultTimeoutsWhenUsingContexts()
	config, _ := GinkgoConfiguration()
	config.FailOnEmpty = true // a filter that matches no spec must not pass
	RunSpecs(t, "Story", config)
}

// Everything that this creates is deleted when the suite ends.
var _ = BeforeSuite(func(ctx SpecContext) {
	vault = vaulttest.Start(GinkgoT(), options)
	vault.Confirm(GinkgoT()) // on a terminal, asks before the suite changes anything in your cluster
	tenant = vault.Tenant(GinkgoT(), "story")
	Expect(tenant.Client.KVv2(tenant.KV).Put(ctx, "greeting", map[string]any{"text": "hello"})).NotTo(BeNil())
})

var _ = Describe("A highly available Vault", func() {
	When("its active pod is killed", Label("kill"), Ordered, ContinueOnFailure, func() {
		itSurvives(vaulttest.KillActive)
	})

	When("the active pod's node is drained", Label("drain"), Ordered, ContinueOnFailure, func() {
		itSurvives(vaulttest.DrainActive)
	})

	When("the active pod's zone is partitioned", Label("partition"), Ordered, ContinueOnFailure, func() {
		itSurvives(vaulttest.PartitionActive)
	})

	When("the active pod's disk stalls", Label("disk"), Ordered, ContinueOnFailure, func() {
		itSurvives(vaulttest.StallActiveDisk)
	})

	When("the key store is down during a drain", Label("key-store"), Ordered, ContinueOnFailure, func() {
		BeforeAll(func() {
			if vault.Target.KeyStoreConfig().Endpoint == "" {
				Skip("only the test key store on kind can be made to fail")
			}
		})
		result := itSurvives(vaulttest.Overlap(vaulttest.KeyStoreOutage, vaulttest.DrainActive))

		It("keeps the new pod sealed until the key store returns", Label("re-unseal"), func() {
			Expect(result.Sealed).To(HaveLen(1))
			Expect(*result).To(vaulttest.KeepPromise(report.Reunseal))
		})
	})
})

// itSurvives declares the specs for one fault. Each asserts on the record of the fault, on Vault's current state, or
// on both. It returns that record for further specs.
func itSurvives(fault vaulttest.Fault) *vaulttest.Result {
	var result vaulttest.Result

	// Inject calls readSecret continuously, and undoes the fault once Vault serves despite it.
	BeforeAll(func() {
		result = vault.Inject(GinkgoT(), fault, readSecret)
	})

	It("routes clients only to the active pod", Label("routing"), func(ctx SpecContext) {
		Expect(result).NotTo(vaulttest.ViolatePromise(report.Routing))
		Eventually(ctx, func(g Gomega) {
			active, err := vault.Target.Active(ctx)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(vault.Target.ActiveEndpoints(ctx)).To(vaultmatch.RouteOnlyTo(active.Pod.Name))
		}).Should(Succeed())
	})

	It("has every pod unsealed without an operator", Label("re-unseal"), func(ctx SpecContext) {
		Expect(result).NotTo(vaulttest.ViolatePromise(report.Reunseal))
		Eventually(ctx, vault.Target.State).Should(vaultmatch.BeUnsealed())
	})

	It("leaks no unseal key or root token", Label("custody"), func() {
		Expect(result).To(vaulttest.KeepPromise(report.Custody))
	})

	It("serves the tenant's secret again while the fault lasts", Label("tenant"), func() {
		Expect(result).To(vaulttest.RecoverWithin(30 * time.Second))
	})

	It("lets the tenant log in with its service account", Label("tenant"), func(ctx SpecContext) {
		Eventually(ctx, func() error {
			_, err := tenant.Login(ctx, tenant.Client)
			return err
		}).Should(Succeed())
	})
	return &result
}

// readSecret stands for one request of your application.
func readSecret(ctx context.Context) error {
	_, err := tenant.Client.KVv2(tenant.KV).Get(ctx, "greeting")
	return err
}
