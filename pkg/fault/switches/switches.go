// Package switches declares what package fault needs from a cluster's fixtures: a key store that fails on demand, and
// nodes that can be powered off.
// Not intended for use outside vaultproof.
//
// Fixtures implement the interfaces without importing package fault, which brings Chaos Mesh and
// most of Kubernetes into every program and test that imports it. Package fault has the same
// types under names of its own.
package switches

import (
	"context"
	"time"
)

// Custody makes the key store fail on demand. Only a test server implements it. Without it, key store faults cannot be
// injected.
type Custody interface {
	// Set makes the calls that f describes fail until Heal. It replaces an earlier fault for the same calls atomically,
	// so that none of them succeeds in between.
	Set(ctx context.Context, f CustodyFault) error
	// Heal ends all faults.
	Heal(ctx context.Context) error
	// Calls lists the key store's calls since the given time, oldest first.
	Calls(ctx context.Context, since time.Time) ([]CustodyCall, error)
}

// KeyService makes the key service of Vault's seal fail on demand, and rotates its keys. Only a test server has one.
type KeyService interface {
	Custody
	// Rotate adds a primary version to the key with that resource name.
	Rotate(ctx context.Context, key string) error
}

// WithKeyService is implemented by a Custody whose server also replaces the key service.
type WithKeyService interface{ KeyService() KeyService }

// CustodyFault specifies which calls fail, and how.
type CustodyFault struct {
	// Mode is deny, unavailable, quota, deadline or delay.
	Mode string
	// Method is an RPC of Secret Manager, such as AccessSecretVersion; empty
	// means all.
	Method string
	// Secret is a secret ID, or an ID prefix followed by *. Empty means all.
	Secret string
}

// CustodyCall is one entry of the key store's access log.
type CustodyCall struct {
	At        time.Time
	Method    string // AccessSecretVersion
	Project   string // of the secret
	Secret    string // id
	Principal string // namespace/service account of the caller
	Code      string // gRPC status: OK, PermissionDenied…
}

// NodePower turns nodes of a cluster off and on, as pulling the plug would.
type NodePower interface {
	// Off stops the node at once, without a shutdown.
	Off(ctx context.Context, node string) error
	// On starts the node, even after an interrupted Off. It does not change a healthy node.
	On(ctx context.Context, node string) error
	// State reports whether the node's machine runs, from a source other than
	// Kubernetes.
	State(ctx context.Context, node string) (running bool, err error)
}
