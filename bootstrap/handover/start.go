package handover

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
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

func (f Files) recovery() string { return filepath.Join(filepath.Dir(f.Done), "recover") }

// RequestRecovery makes the script copy Vault's data and write peers.json, if Vault's container starts within a minute.
func (f Files) RequestRecovery() error { return f.touch(f.recovery()) }

// RenewRecovery extends the request. It fails once the script has removed it, or has written an error to it.
func (f Files) RenewRecovery() error {
	request, err := os.Stat(f.recovery())
	if err == nil && request.Size() > 0 {
		return errors.New("the copy failed: see the log of the container vault, and make sure that half of the volume is free")
	}
	return os.Chtimes(f.recovery(), time.Time{}, time.Now())
}

// WithdrawRecovery reports false if the script has accepted the request. Both remove the file, so only one succeeds.
func (f Files) WithdrawRecovery() bool { return !errors.Is(os.Remove(f.recovery()), fs.ErrNotExist) }

// RecoveryRequested reports whether the script may be copying Vault's data.
func (f Files) RecoveryRequested() bool {
	request, err := os.Stat(f.recovery())
	return err == nil && request.Size() == 0 && time.Since(request.ModTime()) < time.Minute
}
