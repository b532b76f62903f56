package suites

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// releasedFlags are the flags that each release added to a run.
var releasedFlags = map[string]string{
	"587d857": `kubeconfig context namespace target cluster-name profile run-checks seed artifacts keep trials load walk
		custody-endpoint budgets baseline list custody-admin kind-cluster tenant-kubeconfig terraform terraform-mirror prober-image
		ginkgo.label-filter`,
	"9dbfe9e": `profiles accepted evidence key registry metrics-file pushgateway webhook proofs replace-volume`,
}

// TestReleasedFlags finds released flags that the compiled suites or `vaultproof certify` no longer have.
func TestReleasedFlags(t *testing.T) {
	certify := flag.NewFlagSet("certify", flag.ContinueOnError)
	conformance.RegisterFlags(certify)
	for release, names := range releasedFlags {
		for name := range strings.FieldsSeq(names) {
			if flag.Lookup(name) == nil {
				t.Errorf("the suites lack the flag -%s of release %s: restore it", name, release)
			}
			if certify.Lookup(name) == nil {
				t.Errorf("certify lacks the flag -%s of release %s: restore it", name, release)
			}
		}
	}
}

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
