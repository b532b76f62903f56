package cli

import (
	"cmp"
	"strings"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// printStackPlan is the dry run for the hardened stack on the kind cluster, neither of which has to exist yet.
func (c *Call) printStackPlan(opts conformance.Options) error {
	opts.KindCluster = c.Cluster
	seal, _, _ := strings.Cut(cmp.Or(c.seal, "shamir"), ":")
	plan, err := run.PlanFor(opts, run.Clients{}, target.Traits{
		Product: target.ProductVault, Version: images.KindVault, Storage: "raft", PerformanceMultiplier: 1, Replicas: 3, Zones: 3,
		Seal: seal, Unsealer: "the bootstrap sidecar", Unsealing: target.UnsealDeclared, Bootstrap: true, ActiveRoute: true, Fence: true, Entrance: true,
	})
	if err != nil {
		return err
	}
	plan.Context, plan.Vault = "kind-"+c.Cluster, "the hardened stack in namespace "+opts.Namespace
	plan.Notes = append(plan.Notes, "The run first creates the kind cluster and deploys the stack, unless they are up to date. The duration does not include that.")
	return plan.Print(c.Out)
}
