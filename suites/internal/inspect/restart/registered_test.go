package restart_test

import (
	"maps"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	_ "github.com/vaultproof/vaultproof/suites" // all checks
	"github.com/vaultproof/vaultproof/suites/internal/inspect/restart"
)

func TestGatesMatchTheRegisteredGates(t *testing.T) {
	type conditions struct {
		gate  conformance.Gate
		needs conformance.Need
		since string
	}
	got, want := map[string]conditions{}, map[string]conditions{}
	for _, g := range restart.Gates() {
		got[g.Check.ID] = conditions{gate: g.Check.Gate, needs: g.Check.Needs}
	}
	for _, c := range conformance.Checks() {
		if c.Gate == conformance.GateAlways || c.Gate == conformance.GateFaults || c.Gate == conformance.GateUnsealer ||
			c.ID == "OPS-39" { // unlike the other findings that can be accepted, it predicts harm
			want[c.ID] = conditions{c.Gate, c.Needs, c.Since}
		}
	}
	if len(got) == 0 || !maps.Equal(got, want) {
		t.Errorf("the library has the gates %v, want %v: update Gates", got, want)
	}
}
