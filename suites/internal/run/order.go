package run

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// priority orders the phases, highest first. Read-only checks run first, because they evaluate the target as it was
// found. Rehearsals follow, then checks that modify the target, then faults, and finally checks of the entire run.
func priority(c registered) int {
	switch {
	case c.Check.Rehearsal:
		return 299 - checkNumber(c.Check)
	case c.Check.Last && c.Check.InjectsFaults:
		return -50
	case afterLoad(c):
		return -150
	case c.Check.Last:
		return -100
	case c.Kind == conformance.Chaos && c.Check.Area == tenancyArea:
		return 50 // the tenant cluster is paused afterward
	case c.Kind == conformance.Chaos:
		return 0
	}
	return map[conformance.Concurrency]int{conformance.ReadOnly: 400, conformance.OwnPods: 300, conformance.Disturbs: 200, conformance.OwnVault: 100}[c.Check.Concurrency]
}

// afterLoad reports whether a check runs after all checks that need the load. The last tenancy check does, so that
// the tenant cluster is resumed only once, for both that check and the cleanup.
func afterLoad(c registered) bool {
	return c.Check.Last && !c.Check.InjectsFaults && c.Kind != conformance.Chaos && c.Check.Area == tenancyArea
}

// waitsFor reports whether the checks of a concurrency class must finish before this check starts.
func waitsFor(c registered, to conformance.Concurrency) bool {
	switch to {
	case c.Check.Concurrency:
		return false
	case conformance.OwnVault:
		return c.Kind == conformance.Chaos || c.Check.Last
	default:
		return c.Check.Concurrency != conformance.OwnVault
	}
}
