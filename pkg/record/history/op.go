// Package history stores the operations that clients observed and checks them for violations under faults: whether an
// acknowledged write or journal entry was lost, whether every key behaved as one linearizable compare-and-set register,
// whether encrypted data could be decrypted, and whether tokens and leases were valid exactly as long as promised.
// Not intended for use outside vaultproof.
//
// A history is saved before it is evaluated, so that the evaluation can be repeated without the cluster.
package history

// The names of the files in the directory of a run.
const (
	File        = "history.ndjson" // every operation
	FinalFile   = "final.json"     // the final state
	PictureFile = "violation.html" // a key that is not linearizable
)

// Kind is the type of an operation.
type Kind string

// The kinds of operations.
const (
	// Read reads the value and the version of a key.
	Read Kind = "read"
	// Write sets a key to Value if its version is CAS.
	Write Kind = "write"
	// Append adds Value, a unique entry, to the journal Key. The journal is read back as a set after the load has ended;
	// see [Final].
	Append Kind = "append"
	// Encrypt encrypts a plaintext, of which Value is a short digest, with the
	// transit key Key.
	Encrypt Kind = "encrypt"
	// Decrypt decrypts the result of a successful Encrypt. Want is the digest of the original plaintext, and Value the
	// digest of the result.
	Decrypt Kind = "decrypt"
	// Issue requests a token or a lease, which is valid at least until Expires.
	Issue Kind = "issue"
	// Use looks up or renews a token or lease. A successful renewal sets Expires to the new expiry; a lookup leaves it 0.
	Use Kind = "use"
	// Revoke revokes a token or lease. It is OK only if Vault confirmed the revocation, so leases are revoked with sync.
	Revoke Kind = "revoke"
)

// Outcome is the result of an operation as far as its client knows.
type Outcome string

// The outcomes. A doubtful case is always Unknown, because a Fail that took effect after all would cause a false violation.
const (
	// OK: Vault acknowledged the operation.
	OK Outcome = "ok"
	// Fail: the operation has certainly had no effect and never will.
	Fail Outcome = "fail"
	// Unknown: the operation may have had its effect, or may still have it.
	Unknown Outcome = "unknown"
)

// Op is one operation, as its client saw it.
type Op struct {
	// Client numbers sequential clients: two operations of one client never
	// overlap. A client whose operation ended Unknown issues no more.
	Client int `json:"client"`
	// Kind is the type of the operation.
	Kind Kind `json:"kind"`
	// Key names the register, the journal or the transit key. A token or lease has a generated name (token-17, lease-4),
	// never its real ID.
	Key string `json:"key"`
	// Value is the value that was written, appended or read, or the digest of a plaintext. Every write and append in a
	// history has a unique value. It is empty for a read of a key that does not exist.
	Value string `json:"value,omitempty"`
	// Want is the digest that a Decrypt must produce.
	Want string `json:"want,omitempty"`
	// CAS is the version that a write requires; 0 means "must not exist".
	CAS int `json:"cas,omitempty"`
	// Version is the version that Vault assigned to a write, or the version that was read. It is 0 for a key that does
	// not exist, and for a write without a response.
	Version int `json:"version,omitempty"`
	// Call and Return bound the operation, in nanoseconds of one clock.
	Call   int64 `json:"call"`
	Return int64 `json:"return"`
	// Expires is the earliest expiry of a token or lease, on the same clock. It is the granted TTL counted from the call,
	// since Vault started counting no earlier.
	Expires int64 `json:"expires,omitempty"`
	// Outcome is ok, fail or unknown.
	Outcome Outcome `json:"outcome"`
	// Denied marks a Use that failed because Vault definitively reported that the token or lease does not exist, or a
	// Decrypt whose ciphertext Vault definitively rejected. Errors from a sealed, unreachable or overloaded Vault are not
	// denials.
	Denied bool `json:"denied,omitempty"`
	// Pod is the pod that responded, empty if none did.
	Pod string `json:"pod,omitempty"`
	// Via names the route of an operation that bypassed the Service. A route to one pod has the name of that pod.
	Via string `json:"via,omitempty"`
	// Error is why an operation is not OK. It never holds a secret.
	Error string `json:"error,omitempty"`
}

// observes reports whether the operation returned Vault's state, which a pod can do without the other pods.
func (o Op) observes() bool {
	return o.Outcome == OK && (o.Kind == Read || o.Kind == Use) || o.Denied && o.Kind == Use
}

// State is the final state of a key, read after the cluster has recovered.
type State struct {
	Version int    `json:"version"`
	Value   string `json:"value"`
}

// Final is the state that the load read after it had ended and the cluster had recovered. A missing key or journal no
// longer exists, unless Unread is set.
type Final struct {
	// Rate is the configured number of operations per second.
	Rate float64 `json:"rate,omitempty"`
	// Registers are the last states of the keys that were read and written.
	Registers map[string]State `json:"registers,omitempty"`
	// Journals are the entries of each journal, in any order.
	Journals map[string][]string `json:"journals,omitempty"`
	// Storage is the type of the storage backend, as in Vault's configuration; empty if unknown.
	Storage string `json:"storage,omitempty"`
	// OldReads specifies which pods may serve stale reads by design; empty means none.
	OldReads OldReads `json:"oldReads,omitempty"`
	// Operations is the number of operations in the stored history; 0 in runs that did not record it.
	Operations int `json:"operations,omitempty"`
	// Unread is why the state is incomplete; empty if it is complete.
	Unread string `json:"unread,omitempty"`
	// TokenExpires is the earliest expiry of the load's token, which ends its tokens and leases too; 0 if unknown.
	TokenExpires int64 `json:"tokenExpires,omitempty"`
}
