// Package lifecycle sets up the kind environment for a run. The command line and package vaulttest share it.
package lifecycle

import (
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// Needs lists what a run requires in addition to the kind cluster and its Vault.
type Needs struct {
	Tenants bool // the tenant cluster
	Proofs  bool // crash test results for the sidecar's build
	Unused  images.Parts
}

// NeedsOf returns the needs of the selected checks.
func NeedsOf(opts conformance.Options, selected []string) (n Needs) {
	n.Tenants = opts.Namespace == stack.DefaultNamespace && opts.TargetFile == "" && opts.Tenants.Kubeconfig == "" &&
		slices.ContainsFunc(selected, func(id string) bool { return strings.HasPrefix(id, "TEN-") })
	var uses conformance.Capabilities
	for _, check := range conformance.Checks() {
		if slices.Contains(selected, check.ID) {
			uses |= check.Uses
		}
	}
	n.Proofs = opts.Proofs == "" && uses&conformance.CrashProofs != 0
	if uses&conformance.LabImage == 0 {
		n.Unused |= images.Lab
	}
	if len(run.Faults(selected)) == 0 {
		n.Unused |= images.ChaosMesh
	}
	return n
}
