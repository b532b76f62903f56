package breakglass

import (
	"context"
	"errors"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// RefuseRawDevice returns an error if an audit device would log the keys that a command sends or receives.
func RefuseRawDevice(path string, options map[string]string) error {
	if !vaultclient.LogsRaw(options) {
		return nil
	}
	return fmt.Errorf("the audit device %[1]s has log_raw, and would log the keys in plaintext: run `vault audit disable "+
		"%[1]s` first. If no token can do that, get one with `bootstrap break-glass --allow-log-raw`, and rotate the keys "+
		"afterward", path)
}

// RefuseRawDevices is [RefuseRawDevice] for all devices. It reads them from Vault's storage, because a root token is
// needed most when no token is valid. key is nil for a Shamir seal, which requires the unseal keys instead.
func RefuseRawDevices(ctx context.Context, dir control.Dir, key *kms.Key, unsealKeys seal.Keys) error {
	devices, err := auditDevices(ctx, dir, key, unsealKeys)
	switch {
	case errors.Is(err, barrier.ErrWrongKey):
		return fmt.Errorf("%w: %w (%d are available)", ceremony.ErrShares, err, len(unsealKeys))
	case errors.Is(err, barrier.ErrTorn):
		return fmt.Errorf("%w. Wait until the sidecar has repaired that: keys.result in /status of the active pod is then "+
			"verified", err)
	case err != nil:
		return fmt.Errorf("cannot verify that no audit device would log the keys (`bootstrap break-glass --allow-log-raw` "+
			"skips this): %w", err)
	}
	var errs []error
	for _, device := range devices {
		errs = append(errs, RefuseRawDevice(device.Path, device.Options))
	}
	return errors.Join(errs...)
}

func auditDevices(ctx context.Context, dir control.Dir, key *kms.Key, unsealKeys seal.Keys) ([]barrier.Mount, error) {
	entries, err := dir.KeyEntries(ctx)
	if err != nil {
		return nil, err
	}
	var keyring barrier.Keyring
	if key == nil {
		_, keyring, err = unsealKeys.Open(entries)
	} else {
		keyring, err = key.Open(ctx, entries)
	}
	if err != nil {
		return nil, err
	}
	defer keyring.Wipe()
	return keyring.AuditDevices(entries)
}
