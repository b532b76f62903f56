package handover

import (
	"os"
	"path/filepath"
)

// With auto-unseal, the script in Vault's container creates the file "waiting", and starts Vault once the sidecar has
// removed it. The file "unsealed" records across restarts of the sidecar that this Vault process was unsealed.

func (f Files) waiting() string  { return filepath.Join(filepath.Dir(f.Done), "waiting") }
func (f Files) unsealed() string { return filepath.Join(filepath.Dir(f.Done), "unsealed") }

// AwaitsStart reports whether the script is waiting for Start.
func (f Files) AwaitsStart() bool {
	_, err := os.Stat(f.waiting())
	return err == nil
}

// Start lets the script start Vault.
func (f Files) Start() error {
	err := removeIfExists(f.unsealed())
	if err != nil {
		return err // the new Vault process would be reported as already unsealed
	}
	return removeIfExists(f.waiting())
}

// Unsealed records that Vault is unsealed.
func (f Files) Unsealed() error { return f.touch(f.unsealed()) }

// WasUnsealed reports whether Unsealed was called since Start.
func (f Files) WasUnsealed() bool {
	_, err := os.Stat(f.unsealed())
	return err == nil
}
