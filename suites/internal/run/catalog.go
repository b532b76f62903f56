package run

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// registered is a check with its body.
type registered = conformance.Entry

var registry = conformance.Registered()

// lookup returns the registered check with this ID, or the zero value.
func lookup(id string) registered { return registry.Lookup(id) }

// withoutStandby returns why Vault has no standby, or "" if it has one.
func withoutStandby(t target.Traits) string {
	return conformance.Check{Needs: conformance.NeedStandby}.Lacks(t)
}

// isChaos reports whether a check injects faults.
func isChaos(id string) bool { return lookup(id).Kind == conformance.Chaos }

// isLoadedFault reports whether a check injects a fault while the load runs.
func isLoadedFault(id string) bool { return isChaos(id) && lookup(id).InjectsFault() }

func idsOf(checks []conformance.Check) []string {
	ids := make([]string, 0, len(checks))
	for _, c := range checks {
		ids = append(ids, c.ID)
	}
	return ids
}
