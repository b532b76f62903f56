// Package owned states vaultproof's rule of ownership, and reports the objects that the rule protects.
// Not intended for use outside vaultproof.
//
// To delete, revoke or restore something, vaultproof needs proof that it created or changed this very object, and that
// no other client has changed it since: a UID, an accessor, a version, or the value that it wrote. A name, a prefix or
// a missing marker is no proof. Without proof, vaultproof leaves the object as it is, and reports a [Kept].
//
// Package kube implements the rule for Kubernetes, package vaultclient for Vault, and package custody for the key
// store. The linter's check "ownership" reports a destructive call anywhere else.
package owned

import (
	"errors"
	"fmt"
	"log/slog"
)

// Kept is the error for an object that vaultproof did not delete, revoke or restore, because it had no proof of
// ownership. A retry has the same result.
type Kept struct {
	// Object names the object, such as "Role vault/vault-discovery".
	Object string
	// Reason states which proof is missing, such as "its rules changed after the run restricted them".
	Reason string
	// Command is the shell command with which an operator can do it manually.
	Command string
}

func (k *Kept) Error() string {
	return fmt.Sprintf("vaultproof left %s unchanged, because %s. To do it manually, run: %s", k.Object, k.Reason, k.Command)
}

// Split separates the objects that were kept from the other errors that err joins or wraps.
func Split(err error) (kept []*Kept, failed error) {
	if !IsKept(err) {
		return nil, err
	}
	switch e := err.(type) {
	case *Kept:
		return []*Kept{e}, nil
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			more, other := Split(part)
			kept, failed = append(kept, more...), errors.Join(failed, other)
		}
		return kept, failed
	}
	return Split(errors.Unwrap(err))
}

// IsKept reports whether err contains a [Kept].
func IsKept(err error) bool {
	_, ok := errors.AsType[*Kept](err)
	return ok
}

// Warn logs each object that was kept, and returns the other errors. It is for cleanups, which do not fail because an
// object belongs to an operator.
func Warn(err error) error {
	kept, failed := Split(err)
	for _, k := range kept {
		slog.Warn(k.Error())
	}
	return failed
}
