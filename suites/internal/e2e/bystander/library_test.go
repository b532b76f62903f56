//go:build e2e

package bystander

import (
	"context"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
	"github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// A user's test fails or is killed, so it runs in another process of this test binary. These flags select it.
var (
	libraryCall      = flag.String("library-call", "", "internal: the user's test to run instead of the scenarios")
	libraryTarget    = flag.String("library-target", "", "internal: the target file of that test")
	libraryArtifacts = flag.String("library-artifacts", "", "internal: the artifacts directory of that test")
)

// userTests are the tests that a user of the library could write.
var userTests = map[string]func(*testing.T, *vaulttest.Vault){
	"tenant-shop": func(t *testing.T, vault *vaulttest.Vault) {
		vault.TenantWith(t, "shop", vaulttest.TenantOptions{PostgreSQL: true})
	},
	"tenant-billing": func(t *testing.T, vault *vaulttest.Vault) { vault.Tenant(t, "billing") },
	// Its database mount has the real tenant's as a prefix.
	"tenant-shop-test": func(t *testing.T, vault *vaulttest.Vault) {
		tenant := vault.TenantWith(t, "shop-test", vaulttest.TenantOptions{PostgreSQL: true})
		await(t, "reading database credentials", func(ctx context.Context) error {
			_, err := tenant.Client.Logical().ReadWithContext(ctx, tenant.DatabaseCreds)
			return err
		})
	},
	"delete-active": func(t *testing.T, vault *vaulttest.Vault) { vault.Inject(t, vaulttest.DeleteActive, idle) },
	"long-partition": func(t *testing.T, vault *vaulttest.Vault) {
		vault.Run(t, vaulttest.Scenario{Fault: vaulttest.PartitionActive, Hold: 4 * time.Minute}, idle)
	},
	"long-drain": func(t *testing.T, vault *vaulttest.Vault) {
		vault.Run(t, vaulttest.Scenario{Fault: vaulttest.DrainActive, Hold: 4 * time.Minute}, idle)
	},
	"seal-all": func(t *testing.T, vault *vaulttest.Vault) {
		vault.Run(t, vaulttest.Scenario{Fault: vaulttest.SealAll, Hold: 4 * time.Minute}, idle)
	},
	// This is the fault of ACT-09, which itself applies only to the hardened stack.
	"restrict-role": func(t *testing.T, vault *vaulttest.Vault) {
		restrict := func(now faulttest.State) (fault.Fault, error) {
			return &fault.PatchDenied{Env: now.Faults, ServiceAccount: "vault", Pod: now.Active.Pod.Name}, nil
		}
		vault.Run(t, vaulttest.Scenario{Fault: restrict, Hold: 4 * time.Minute}, idle)
	},
}

// idle is an application that always works.
func idle(context.Context) error { return nil }

func callLibrary(t *testing.T) {
	if *libraryCall == suitesCall {
		suites.Run(t)
		return
	}
	options := vaulttest.Options{Kubeconfig: harness.Kubeconfig(), TargetFile: *libraryTarget, Artifacts: *libraryArtifacts}
	userTests[*libraryCall](t, vaulttest.Start(t, options))
}

// library prepares the process of one of userTests.
func (s *site) library(t *testing.T, name string) *harness.Process {
	t.Helper()
	p := command(t, "-test.run=^TestBystander$", "-test.v",
		"--library-call", name, "--library-target", s.targetFile, "--library-artifacts", s.artifacts)
	self, err := os.Executable()
	harness.Must(t, err)
	p.Cmd.Path, p.Cmd.Args[0] = self, self
	return p
}

// requireRefusal requires that a user's test failed because of an object.
func requireRefusal(t *testing.T, p *harness.Process, object string) {
	t.Helper()
	if p.ExitCode() != 1 {
		t.Errorf("the user's test exited with code %d, want it to fail", p.ExitCode())
	}
	requireOutput(t, p, object)
}

func (s *site) tenantWithTakenName(t *testing.T) {
	requireRefusal(t, s.library(t, "tenant-shop").Run(), "tenant-shop")
}

func (s *site) tenantWithTakenPolicy(t *testing.T) {
	requireRefusal(t, s.library(t, "tenant-billing").Run(), "tenant-billing-app")
}

func (s *site) tenantWithFreeName(t *testing.T) { s.library(t, "tenant-shop-test").MustSucceed() }
