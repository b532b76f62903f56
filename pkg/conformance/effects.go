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
	case c.MayDisrupt():
		return "tests that " + c.Check.Assertion
	}
	return ""
}

// InjectsFault reports whether a check does more than restart a standby.
func (c Entry) InjectsFault() bool {
	return c.Check.Breaks != "" || c.Kind == Chaos && !c.Check.Last
}

// MayDisrupt reports whether the check restarts or breaks a Vault that has the traits for it.
func (c Entry) MayDisrupt() bool {
	return c.Check.Restarts != "" || c.Check.Rehearsal || c.InjectsFault()
}

// Lasting is a set of effects that remain after a check. Combine them with |. The plan of a run lists them. An
// irreversible one requires a Vault that vaultproof created for testing, or a flag that names it.
type Lasting uint8

const (
	// ReplacedVolume means that a pod's data volume is deleted. The check is skipped without consent.
	ReplacedVolume Lasting = 1 << iota
	// RenewedCertificate means that Vault gets a new certificate and key. The check is skipped without consent.
	RenewedCertificate
	// NewAuditSalt means that a step disables an audit device. No flag permits that, so the check must omit the step
	// unless [Case.Permits] it.
	NewAuditSalt
	// AuditGap means that an audit device fails for a while.
	AuditGap
	// TenantEntities means that test tenants log in.
	TenantEntities
	// ProbeEntities means that the login probes of the target file run.
	ProbeEntities
)

// Untimed is a set of changes that no timer undoes. Combine them with |. The plan of a run warns about those that would
// outlive it if it were killed.
type Untimed uint8

const (
	// CordonedNode is the change of fault.NodeDrain.
	CordonedNode Untimed = 1 << iota
	// HeldPod is the change of fault.HeldSeal.
	HeldPod
	// RestrictedRole is the change of fault.PatchDenied.
	RestrictedRole
	// DisabledKeys is the change of fault.CustodyLoss.
	DisabledKeys
	// PoweredOffNode is the change of fault.PowerOff.
	PoweredOffNode
)

// Capabilities is a set of cluster capabilities that a check requires in addition to the Kubernetes API. Combine them
// with |.
type Capabilities uint8

const (
	// ChaosMesh partitions networks and stops processes.
	ChaosMesh Capabilities = 1 << iota
	// KindCluster is vaultproof's own kind cluster, where nodes can be powered off and no other client is affected.
	KindCluster
	// PrivilegedPods marks a check that uses Chaos Mesh or the host network for only a part, or has a weaker fallback.
	// The unprivileged profiles exclude it, and the failover profile still runs it.
	PrivilegedPods
)

// Concurrency describes how a check uses the target, and therefore which checks may run in parallel with it. Checks
// of different classes never overlap.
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
)
