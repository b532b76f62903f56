package conformance

// Gate declares which disruptions depend on a check, because its failure means that a pod would not recover or could
// not lead.
type Gate uint8

// The first four gates block all restarts and faults unless the check has passed or does not apply. The run evaluates
// them even if they are not selected. They differ in what remains blocked if the user accepts the finding.
const (
	// GateAlways still blocks everything.
	GateAlways Gate = iota + 1
	// GateUnlessAccepted then blocks nothing.
	GateUnlessAccepted
	// GateVolumeReplacement still blocks the checks that set ReplacesVolume.
	GateVolumeReplacement
	// GateFaults still blocks faults, but permits the restart of a standby.
	GateFaults
	// GateUnsealer reports whether restarted pods are unsealed. If the run relies on Vault's own unsealer, a failed or
	// inconclusive result blocks all disruptions.
	GateUnsealer
	// GatePersistence is reported as the cause if disruptions are blocked because Vault keeps its data in memory.
	GatePersistence
	// GateUnprovenUnsealer marks the rehearsal that must pass before any fault if the unsealer is only inferred, or the
	// run unseals pods itself.
	GateUnprovenUnsealer
)

// UntestedChange is the cause of a gate's warning about a change that no pod has started with. It blocks a disruption
// during which Vault is down.
var UntestedChange = Cause{ID: "untested-change", Fix: "Restart a pod yourself at a planned time, or revert the change."}

// UnsealerCausePrefix starts the IDs of the causes that can explain why a restarted pod stays sealed.
const UnsealerCausePrefix = "unsealer-"

// Blocks declares that a finding of lint predicts that a restarted pod would not start, rejoin or receive traffic. Before
// each disruption, the check's [Static] part then runs on the live objects. Register the cause with [Explain].
type Blocks uint8

const (
	// BlocksRestarts blocks every restart and fault, unless the finding is accepted.
	BlocksRestarts Blocks = iota + 1
	// BlocksIfPending is like BlocksRestarts, unless the running pods have the defect too, so that a restart does not
	// make it worse.
	BlocksIfPending
	// BlocksVolumeReplacement blocks only the checks that set ReplacesVolume.
	BlocksVolumeReplacement
)
