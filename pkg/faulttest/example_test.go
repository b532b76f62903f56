package faulttest_test

import (
	"context"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// A test deletes the active pod and checks that the outage is acceptable for its clients.
func Example() {
	_ = func(t *testing.T) {
		config, err := clientcmd.BuildConfigFromFlags("", "kubeconfig-of-the-test-cluster")
		if err != nil {
			t.Fatal(err)
		}
		vault, err := faulttest.Find(t.Context(), config, faulttest.Options{Namespace: "vault"})
		if err != nil {
			t.Fatal(err)
		}
		load, err := faulttest.StartLoad(t.Context(), t, vault)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := load.Inject(t.Context(), faulttest.DeleteActive); err != nil {
			t.Fatal(err)
		}
		result, err := load.Stop(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if result.Outage().Length() > 10*time.Second || len(result.Lost) > 0 {
			t.Error(result)
		}
	}
}

// In Ginkgo, pass the spec's context as the deadline. Any fault from package fault works. This one lasts while the
// application is tested.
func ExampleLoad_Inject() {
	var load *faulttest.Load // started in BeforeSuite, with GinkgoT as the test
	var logIn func(context.Context) error

	ginkgo.It("lets users log in while Vault hangs", func(ctx ginkgo.SpecContext) {
		hang := func(now faulttest.State) (fault.Fault, error) {
			return &fault.ProcessStop{Env: now.Faults, Pod: now.Active.Pod.Name, Duration: 30 * time.Second}, nil
		}
		result, err := load.Inject(ctx, hang, logIn)
		if err != nil {
			ginkgo.Fail(err.Error())
		}
		ginkgo.GinkgoWriter.Println(result)
	}, ginkgo.NodeTimeout(5*time.Minute))
}

// Clients read and write while the test runs its own operation on Vault, such as an upgrade.
func ExampleStartLoad() {
	var vault *faulttest.Vault
	var upgrade func(context.Context) error

	_ = func(t *testing.T) {
		load, err := faulttest.StartLoad(t.Context(), t, vault)
		if err != nil {
			t.Fatal(err)
		}
		if err := upgrade(t.Context()); err != nil {
			t.Fatal(err) // the load is still cleaned up
		}
		result, err := load.Stop(t.Context())
		if err != nil || len(result.Outages) > 0 || len(result.Lost) > 0 {
			t.Errorf("%s (%v), want an upgrade without an outage", result, err)
		}
	}
}
