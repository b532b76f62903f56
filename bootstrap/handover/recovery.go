package handover

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// recoveryExpires is the age at which the script ignores a request.
const recoveryExpires = time.Minute

func (f Files) recovery() string { return filepath.Join(filepath.Dir(f.Done), "recover") }

// RequestRecovery makes the script copy Vault's data and write peers.json, if Vault's container starts within a minute.
func (f Files) RequestRecovery() error { return f.touch(f.recovery()) }

// RenewRecovery extends the request by a minute. It fails once the script has accepted the request, or has written to it
// to report a failure.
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
	return err == nil && request.Size() == 0 && time.Since(request.ModTime()) < recoveryExpires
}
