package target

import "errors"

// ErrReadOnly means that a read-only run refused to send a request that could change something.
var ErrReadOnly = errors.New("this run is read-only")

// ReadsOnly reports whether the target's clients refuse requests that could change Kubernetes or Vault, as they do
// in the profile audit.
func (t *Target) ReadsOnly() bool { return t.readsOnly }

// HasAdminToken reports whether the user supplied a Vault token.
func (t *Target) HasAdminToken() bool { return len(t.admin) > 0 }
