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
