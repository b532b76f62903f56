package conformance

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
