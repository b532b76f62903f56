package suites

import (
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// A check that loses its gate lets a run restart pods that would not recover.
func TestReleasedGates(t *testing.T) {
	gates := map[string]conformance.Gate{
		"OPS-18": conformance.GateAlways, "OPS-23": conformance.GateAlways, "OPS-25": conformance.GateAlways,
		"OPS-24": conformance.GateUnlessAccepted, "OPS-26": conformance.GateVolumeReplacement, "OPS-27": conformance.GateFaults,
		"OPS-19": conformance.GateUnsealer, "OPS-21": conformance.GatePersistence, "REH-01": conformance.GateUnprovenUnsealer,
	}
	released := releasedChecks(t)
	for _, c := range conformance.Checks() {
		if slices.Contains(released, c.ID) && (c.Gate != gates[c.ID] || c.ReplacesVolume != (c.ID == "REH-02")) {
			t.Errorf("%s changed to Gate %d and ReplacesVolume %t", c.ID, c.Gate, c.ReplacesVolume)
		}
	}
}
