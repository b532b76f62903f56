package machine

import (
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// State is the bootstrap state of a pod's Vault. The strings are part of /status.
type State string

// The states, in the order of a first start.
const (
	Connecting    State = "connecting"
	Uninitialised State = "uninitialised"
	Waiting       State = "waiting" // an empty Vault that this pod must not initialize
	CustodyProven State = "custody-proven"
	InitClaimed   State = "init-claimed"
	Initialised   State = "initialised"
	KeysStored    State = "keys-stored" // and sealed
	Rebuilding    State = "rebuilding"  // initialized, never unsealed, keys lost: starts over
	Held          State = "held"        // sealed, and must stay sealed
	Blocked       State = "blocked"     // needs an administrator
	Unsealed      State = "unsealed"
	Provisioned   State = "provisioned"
	Serving       State = "serving"
)

// Step is the action of a row. Every step is idempotent.
type Step string

// The steps.
const (
	None      Step = ""
	Prefetch  Step = "fetch shares" // so that they are ready when Vault responds
	Inspect   Step = "look into custody"
	Prove     Step = "prove custody"
	Take      Step = "claim"
	Mark      Step = "mark storage fresh"
	Retire    Step = "retire lost keys"
	Init      Step = "sys/init"
	Keep      Step = "store keys"
	Rebuild   Step = "rebuild storage"
	Settle    Step = "remove the mark"
	Unseal    Step = "unseal"
	Provision Step = "provision"
	Renew     Step = "renew"
	EndVault  Step = "end Vault's process"
	Start     Step = "start Vault" // with auto-unseal
	Stop      Step = "stop Vault"  // with auto-unseal
	StopOld   Step = "stop the superseded Vault"
	Ask       Step = "ask the earlier deployment"
	LoadKeys  Step = "load saved keys" // with auto-unseal
)

// Trouble describes a failure. The zero value means no failure.
type Trouble struct {
	Kind string // one word; a change is reported like a transition
	Text string // for an administrator; never contains a secret
}

// HoldAnnotation keeps a Vault pod sealed. Its value is the reason.
const HoldAnnotation = "vaultproof.dev/hold"

// Is reports whether there is a problem.
func (t Trouble) Is() bool { return t.Kind != "" }

// Role of the pod among its peers.
type Role string

// The roles, as reported by the pod's sys/leader.
const (
	Unknown Role = ""
	Active  Role = "active"
	Standby Role = "standby"
)

// Facts is the input of the table.
type Facts struct {
	Pod       string
	Holder    string // this pod's identity in claims
	Namespace string // of the pod, for messages; "" if it is not known
	Ordinal   int    // of the pod in its StatefulSet
	Shares    int    // number of unseal keys
	// Threshold is the number of keys required to unseal Vault.
	Threshold int
	Prefix    string // of the secrets, for messages

	// Reported by Vault.
	Answers     bool
	Silence     Trouble // why it does not respond
	SealHangs   bool    // Vault started sealing itself and has not responded since
	Deadlocked  bool    // Vault has not responded for minutes, and is neither loading nor restoring
	Ending      Trouble // failure of the last request to kill such a Vault
	Initialised bool
	Sealed      bool
	Removed     bool // from its raft cluster
	Joining     bool // accepted the unseal keys, and is replicating from the active pod
	Role        Role
	PeerData    string // a peer that has data, though this pod has none
	LostPeers   string // all other pods, separated by commas, if their volumes are gone

	// Reported by the key store.
	Custody   Trouble // of the last step that needed it
	Inspected bool    // the facts below are known
	Proven    bool
	Claimant  string    // "" if there is no claim
	ClaimDone bool      // the claimant stored all keys
	ClaimAt   time.Time // of the last change of the claim
	KeyShares int       // unseal keys that the key store has ever held
	RootKey   bool      // the key store has ever held the root token
	Tokens    bool      // there is no claim, but a secret for the sidecar's tokens has a value
	LiveKeys  int       // enabled keys, including the root token

	// Standing is what the claim allowed when it was last read.
	Standing keys.Standing
	// Predecessor is the deployment under whose name the data last served, while that keeps Vault sealed. Cloned means
	// that it has answered.
	Predecessor string
	Cloned      bool
	Copy        bool // the deployment holds a copy of another Vault's data

	// Read from the markers in Vault's data volume (package storage).
	Markers    bool            // a marker directory is configured
	Storage    Trouble         // failure to read them
	Marking    Trouble         // failure of the last change to them
	Fresh      storage.Purpose // no client can have used the storage; "" if one may have
	FreshClaim string          // the claim under which it was marked
	Loaded     bool            // a snapshot was loaded; the marker can be removed once Vault is unsealed
	Rebuild    bool            // the next start of Vault empties the storage
	Restoring  bool            // a snapshot is being restored by another process
	// CanRestart: the sidecar may delete its own pod; Restart is why that failed.
	CanRestart bool
	Restart    Trouble

	// Held means that Vault must stay sealed, and Hold is the reason.
	Held bool
	Hold string

	// Missing lists the secrets that the last unseal attempt could not read. TooFew means that fewer than Threshold
	// remain.
	Missing []string
	TooFew  bool
	// Unsealing is Vault's refusal of the last attempt, other than BadShares.
	Unsealing Trouble
	// BadShares means that Vault accepted each key, but the set did not unseal it.
	BadShares Trouble

	// AutoUnseal means that Vault unseals itself with Cloud KMS. The other facts of this group apply only then.
	AutoUnseal    bool
	AwaitsStart   bool    // Vault's container waits for the sidecar before it starts Vault
	WasUnsealed   bool    // this Vault process was unsealed, so it does not unseal itself again
	StartedLoaded bool    // this Vault process started after its snapshot was loaded
	Migrating     bool    // the data belongs to another seal
	KeysSaved     bool    // the marker contains the response to sys/init
	KeyService    Trouble // of the last check of the seal's key

	// State of this process.
	KeysInHand  bool // sys/init returned keys that are not all stored yet
	InitFailed  Trouble
	Warm        bool // unseal keys are prefetched
	Provisioned bool
	Provision   Trouble
	RenewDue    bool
	Rotating    bool // another process rotates the keys and tokens
}

// AwaitsSnapshot reports whether Vault may be loading a snapshot, during which it does not respond.
func (f Facts) AwaitsSnapshot() bool {
	return f.Fresh == storage.Restore || (f.AutoUnseal && f.Loaded && !f.Answers)
}

// claimID identifies the claim while it is incomplete, like keys.Claim.ID.
func (f Facts) claimID() string { return f.Claimant + "@" + stamp(f.ClaimAt) }

// ours reports whether this pod holds the claim. Older sidecars wrote claims without a namespace.
func (f Facts) ours() bool {
	return f.Claimant != "" && (f.Claimant == f.Holder || f.Claimant == f.Pod)
}

// foreign reports whether another deployment is about to initialize a Vault with our key store. A complete claim does
// not count: our own looks foreign after the cluster is recreated or its CA changes, and then only the keys matter.
func (f Facts) foreign() bool { return f.Claimant != "" && !f.ours() && !f.ClaimDone }

// begun reports whether the storage was marked under our current, incomplete claim, and so was never in service.
func (f Facts) begun() bool {
	return f.Fresh == storage.Init && f.ours() && !f.ClaimDone && f.FreshClaim == f.claimID()
}

// used reports whether the key store belongs to a Vault that may hold data: all its keys were stored, or enough to
// unseal it while the storage is not known to be fresh.
func (f Facts) used() bool {
	return f.ClaimDone || (f.KeyShares >= f.Threshold && !f.begun()) || (f.Claimant == "" && (f.KeyShares > 0 || f.RootKey || f.Tokens))
}
