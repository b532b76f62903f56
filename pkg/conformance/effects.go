package conformance

import (
	"cmp"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Effect is the most that a check does to Vault's pods.
type Effect string

// The effects.
const (
	// EffectNone means that the check does not disrupt Vault.
	EffectNone Effect = "none"
	// EffectRestart means that the check restarts a standby.
	EffectRestart Effect = "restart"
	// EffectFault means that the check injects a fault, which clients can notice.
	EffectFault Effect = "fault"
)

// Effect returns the most that a registered check does to Vault's pods.
func (c Check) Effect() Effect {
	switch {
	case registry.Lookup(c.ID).InjectsFault():
		return EffectFault
	case c.Restarts != "", c.Rehearsal:
		return EffectRestart
	}
	return EffectNone
}

// Disruption describes how a check disrupts a Vault with these traits. It returns "" if the check does not.
func (c Entry) Disruption(t target.Traits) string {
	switch {
	case Check{Needs: c.Check.DisruptsWith}.Lacks(t) != "":
		return ""
	case c.Check.Breaks != "", c.Check.Restarts != "":
		return cmp.Or(c.Check.Breaks, c.Check.Restarts)
	case c.Check.Rehearsal, c.InjectsFault():
		return "tests that " + c.Check.Assertion
	}
	return ""
}

// InjectsFault reports whether a check does more than restart a standby.
func (c Entry) InjectsFault() bool {
	return c.Check.Breaks != "" || c.Kind == Chaos && (!c.Check.Last || c.Check.InjectsFaults)
}

// MayDisrupt reports whether the check restarts or breaks a Vault that has the traits for it.
func (c Entry) MayDisrupt() bool {
	return c.Check.Restarts != "" || c.Check.Rehearsal || c.InjectsFault()
}
