package routing

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Vault itself cannot remove the label from a dead or partitioned pod, and only raft needs a majority of the pods.
// The checks that depend on these must declare them, and all other checks must apply to every Vault.
func TestChecksDeclareTheirNeeds(t *testing.T) {
	for _, c := range conformance.Checks() {
		fence := slices.Contains([]string{"ACT-05", "ACT-06", "ACT-07", "ACT-08", "ACT-09", "ACT-10", "ACT-11"}, c.ID)
		if got := c.Needs.Include(conformance.NeedFence); got != fence {
			t.Errorf("%s needs a fence: %t, want %t", c.ID, got, fence)
		}
		if got := c.Needs.Include(conformance.NeedRaft); got != (c.ID == "ACT-07") {
			t.Errorf("%s needs raft: %t", c.ID, got)
		}
	}
}
