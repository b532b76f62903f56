package conformance

import "context"

// Sandbox is a Vault that vaultproof deployed from the user's manifests. Package fixtures/sandbox implements and
// describes it.
type Sandbox interface {
	Reapply(context.Context) error
	StoredKeys(context.Context) (places []string, err error)
	Initializer() string
	FirstPodRejoins() bool
}
