package keys

import (
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Failure is an error for one secret.
type Failure struct {
	ID  string // the secret's name
	Err error  // the key store's error; never contains a payload
}

// Error names the secret and the key store's error. It must contain the word "custody": the lab's crash
// matrix looks for it in the sidecar's status to recognize a key store failure.
func (f *Failure) Error() string { return fmt.Sprintf("custody secret %s: %v", f.ID, f.Err) }

// Unwrap returns the key store's error.
func (f *Failure) Unwrap() error { return f.Err }

// Kind classifies a key store error so that callers can compare failures: missing, denied, unavailable, corrupt, or
// failed.
func Kind(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, custody.ErrDenied):
		return "denied"
	case errors.Is(err, custody.ErrUnavailable):
		return "unavailable"
	case errors.Is(err, custody.ErrCorrupt):
		return "corrupt"
	case errors.Is(err, custody.ErrNotFound):
		return "missing"
	}
	return "failed"
}
