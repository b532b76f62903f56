package snapshot

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
)

// Storage keys, in the order in which a snapshot has them.
const (
	storedKeysKey     = "core/hsm/barrier-unseal-keys"
	recoveryConfigKey = "core/recovery-config"
	recoveryKey       = "core/recovery-key"
	sealKey           = "core/seal-config"
	upgradePrefix     = "core/upgrade/"
)

var errNoSeal = errors.New("no seal configuration found")

// sealConfig is Vault's plaintext configuration of unseal keys or recovery keys.
type sealConfig struct {
	Type      string `json:"type"`
	Shares    int    `json:"secret_shares"`
	Threshold int    `json:"secret_threshold"`
}

// readSeal finds the seal configuration in state.bin.
func (i *Info) readSeal(state io.Reader) error {
	var recovery sealConfig
	result := errNoSeal
	for e, err := range entries(state, small) {
		if err != nil {
			return err
		}
		key, value := e.Key(), e.Value()
		switch {
		case key == storedKeysKey:
			i.RootKey = blob.Parse(value)
		case key == recoveryConfigKey:
			_ = json.Unmarshal(value, &recovery) // zero means unknown
		case key == recoveryKey:
			i.RecoveryKey = blob.Parse(value)
		case key == sealKey:
			var config sealConfig
			if json.Unmarshal(value, &config) != nil {
				continue
			}
			i.SealType = config.Type
			if i.AutoUnseal() {
				config = recovery
			}
			i.Shares, i.Threshold = config.Shares, config.Threshold
			result = nil
		case key >= upgradePrefix && result == nil:
			i.UpgradeKey = strings.HasPrefix(key, upgradePrefix)
			return nil
		}
	}
	return result
}

// AutoUnseal reports whether the snapshot is known to require a key service instead of unseal keys.
func (i *Info) AutoUnseal() bool { return i.SealType != "" && i.SealType != "shamir" }

// Fits reports whether key is the snapshot's combined unseal key, by decrypting the checksum list with it.
func (i *Info) Fits(key []byte) bool {
	// Vault writes the lines in any order.
	sorted := func(list []byte) []string { return slices.Sorted(strings.Lines(string(list))) }
	sums := blob.Parse(i.Sealed).Decrypt(key)
	return sums != nil && slices.Equal(sorted(sums), sorted(i.Sums))
}

// Peek returns the seal's part of the Info of a new snapshot. It reads only the start of a large one.
func Peek(ctx context.Context, source Source, token []byte) (info Info, err error) {
	body, err := source.Snapshot(ctx, token)
	if err != nil {
		return info, err
	}
	defer body.Close()
	packed, err := gzip.NewReader(body)
	if err == nil {
		archive := tar.NewReader(packed)
		header := &tar.Header{}
		for err == nil && header.Name != stateFile {
			header, err = archive.Next()
		}
		if err == nil {
			err = info.readSeal(archive)
		}
	}
	if err != nil {
		return info, fmt.Errorf("reading Vault's snapshot: %w", err)
	}
	_, _ = io.CopyN(io.Discard, body, 1<<20) // Vault logs an error unless its client reads to the end
	return info, nil
}
