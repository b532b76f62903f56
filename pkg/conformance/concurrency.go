package conformance

// Concurrency describes how a check uses the target, and therefore which checks may run in parallel with it. Checks
// of different classes never overlap, except for OwnVault.
type Concurrency int

const (
	// Disturbs marks a check that restarts a standby, generates a root token or disrupts Vault in any other way,
	// however briefly. It runs alone. This is the default.
	Disturbs Concurrency = iota
	// ReadOnly marks a check that only reads from the target and creates nothing that another check could see.
	// These checks run first, in parallel.
	ReadOnly
	// OwnPods marks a check that works in its own test pods and does not change Vault. These checks run in
	// parallel after the ReadOnly checks, which could mistake a test pod for a Vault pod.
	OwnPods
	// OwnVault marks a check that starts its own Vault and shares only CPU time with the target. It starts with
	// the first check that runs alone, which leaves most of the CPU idle. It must finish before the first fault,
	// so that it does not affect the measured outages.
	OwnVault
)

// priority orders the phases, highest first. Read-only checks run first, because they evaluate the target as it was
// found. Rehearsals follow, then checks that modify the target, then faults, and finally checks of the entire run.
func (c registered) priority() int {
	switch {
	case c.check.Rehearsal:
		return 299 - c.check.number()
	case c.check.Last && c.check.InjectsFaults:
		return -50
	case c.afterLoad():
		return -150
	case c.check.Last:
		return -100
	case c.kind == Chaos && c.check.Area == tenancyArea:
		return 50 // the tenant cluster is paused afterward
	case c.kind == Chaos:
		return 0
	}
	return map[Concurrency]int{ReadOnly: 400, OwnPods: 300, Disturbs: 200, OwnVault: 100}[c.check.Concurrency]
}

// afterLoad reports whether a check runs after all checks that need the load. The last tenancy check does, so that
// the tenant cluster is resumed only once, for both that check and the cleanup.
func (c registered) afterLoad() bool {
	return c.check.Last && !c.check.InjectsFaults && c.kind != Chaos && c.check.Area == tenancyArea
}

// waitsFor reports whether the checks of a concurrency class must finish before this check starts.
func (c registered) waitsFor(to Concurrency) bool {
	switch to {
	case c.check.Concurrency:
		return false
	case OwnVault:
		return c.kind == Chaos || c.check.Last
	default:
		return c.check.Concurrency != OwnVault
	}
}
