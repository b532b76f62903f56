package resilience

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Vault itself cannot remove the label from a dead or partitioned pod, and only raft needs a majority of the pods.
// The checks that depend on these must declare them, and all other checks must apply to every Vault.
func TestChecksDeclareTheirNeeds(t *testing.T) {
	for _, c := range conformance.Checks() {
		for need, ids := range map[conformance.Need][]string{
			conformance.NeedFence: {"RES-04", "RES-06", "RES-11"},
			conformance.NeedRaft:  {"RES-03", "RES-05", "RES-07"},
			conformance.NeedZones: {"RES-06"},
			// These cut pods off from each other.
			conformance.NeedPartition: {"RES-05", "RES-06", "RES-07"},
		} {
			if got, want := c.Needs.Include(need), slices.Contains(ids, c.ID); got != want {
				t.Errorf("%s needs %b: %t, want %t", c.ID, need, got, want)
			}
		}
	}
}
