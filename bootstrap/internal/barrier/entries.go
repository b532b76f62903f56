// Package barrier decrypts Vault's storage as Vault does when it starts: the seal key opens the root key, which opens
// the keyring, whose encryption keys open all other entries. [Entries.Open] is the only test of whether keys would
// unseal a pod or a snapshot.
package barrier

import (
	"encoding/binary"
	"encoding/json"
	"strconv"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
)

// Paths in Vault's storage. A rekey writes the first four in this order, each in its own Raft entry.
const (
	RootKeyPath = "core/hsm/barrier-unseal-keys"
	KeyringPath = "core/keyring"
	// A pod that becomes active replaces the root key and the seal key in its memory with these copies, if they exist.
	RootKeyCopyPath = "core/master"
	SealKeyCopyPath = "core/shamir-kek"

	SealConfigPath      = "core/seal-config"
	recoveryConfigPath  = "core/recovery-config"
	recoveryKeyPath     = "core/recovery-key"
	AuditTablePath      = "core/audit"
	LocalAuditTablePath = "core/local-audit"
	// UpgradePrefix precedes a term. For two minutes after a rotation, that entry has the next encryption key, which
	// running standbys read from it.
	UpgradePrefix = "core/upgrade/"
)

// Paths lists the entries that this package reads, other than the upgrade keys.
var Paths = []string{
	RootKeyPath, KeyringPath, RootKeyCopyPath, SealKeyCopyPath, SealConfigPath, recoveryConfigPath, recoveryKeyPath,
	AuditTablePath, LocalAuditTablePath,
}

// UpgradePath returns the path of the upgrade key that leads from a term to the next.
func UpgradePath(term uint32) string { return UpgradePrefix + strconv.FormatUint(uint64(term), 10) }

// Entries holds entries of Vault's storage by path, as they are stored. It contains no plaintext secret.
type Entries map[string][]byte

// Config describes the unseal keys, or the recovery keys of a Vault with auto-unseal.
type Config struct {
	// Type is "shamir", or the type of an auto-unseal.
	Type      string `json:"type"`
	Shares    int    `json:"secret_shares"`
	Threshold int    `json:"secret_threshold"`
}

// AutoUnseal reports whether the storage is known to require a key service instead of unseal keys.
func (c Config) AutoUnseal() bool { return c.Type != "" && c.Type != "shamir" }

// Config returns zero values for what the entries do not specify.
func (e Entries) Config() Config {
	var config, recovery Config
	_ = json.Unmarshal(e[SealConfigPath], &config)
	if config.AutoUnseal() {
		_ = json.Unmarshal(e[recoveryConfigPath], &recovery)
		config.Shares, config.Threshold = recovery.Shares, recovery.Threshold
	}
	return config
}

// RootKey returns the root key, which the seal has encrypted.
func (e Entries) RootKey() blob.Blob { return blob.Parse(e[RootKeyPath]) }

// RecoveryKey returns the combined recovery key, which the seal has encrypted.
func (e Entries) RecoveryKey() blob.Blob { return blob.Parse(e[recoveryKeyPath]) }

// Term returns the number of the newest encryption key, or 0 if it is unknown. Vault encrypts the root key's copy with
// that key whenever it writes the keyring.
func (e Entries) Term() uint32 {
	value := e[RootKeyCopyPath]
	if len(value) < headerSize {
		return 0
	}
	return binary.BigEndian.Uint32(value)
}
