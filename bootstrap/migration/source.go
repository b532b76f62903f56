// Package migration reads the snapshot of an existing Vault, the source, and prepares its migration to a new stack.
// Not intended for use outside vaultproof.
//
// It runs on the operator's machine, before anything is created, and never contacts the source. It decrypts the few
// entries that it needs, because Vault's API cannot replace them: a Vault whose audit devices all fail does not become
// active, and a token that is revoked by its accessor takes its child tokens with it.
//
// restore.Migrate receives the result in the stack's first pod.
package migration

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// Keys and key prefixes in Vault's storage.
const (
	authTable, localAuthTable = "core/auth", "core/local-auth"
	leaderLock                = "core/lock"
	tokenPrefix               = "sys/token/id/"
)

// otherProducts names the products whose version numbers resemble Vault's, by an entry that only they have.
var otherProducts = map[string]string{"core/root-key": "OpenBao", "core/autoloaded-license": "Vault Enterprise"}

// Errors of [Inspect] that are caused by the keys, and not by the snapshot.
var (
	ErrKeys        = errors.New("the keys do not unseal the snapshot")
	ErrTooManyKeys = errors.New("there are too many keys to try all their combinations")
)

// Source is the Vault that took a snapshot.
type Source struct {
	// Version is the newest that has used the data.
	Version *version.Version

	archive      io.ReaderAt
	keys         seal.Keys // a set that unseals it
	rootTokens   []token
	auditDevices []barrier.Mount
	authMethods  []barrier.Mount
}

// token is an entry of the token store.
type token struct {
	ID       string   `json:"id"`
	Accessor string   `json:"accessor"`
	Name     string   `json:"display_name"`
	Created  int64    `json:"creation_time"`
	Policies []string `json:"policies"`
	Uses     int      `json:"num_uses"` // negative once it is being revoked
}

// Inspect verifies a snapshot and its unseal keys, and reads what the operator must decide on.
func Inspect(archive io.ReaderAt, keys seal.Keys) (*Source, error) {
	info, err := snapshot.Check(io.NewSectionReader(archive, 0, math.MaxInt64))
	if err != nil {
		return nil, err
	}
	switch {
	case info.AutoUnseal():
		return nil, fmt.Errorf("the snapshot is from a Vault with the seal %.40q, but only a Shamir seal can be migrated: "+
			"first change its seal with `vault operator unseal -migrate`", info.Type)
	case info.Threshold == 0:
		return nil, errors.New("the snapshot has no seal configuration: save one from an initialized Vault")
	}
	set, err := selectKeys(info, keys)
	if err != nil {
		return nil, err
	}
	_, keyring, err := set.Open(info.Keys)
	defer keyring.Wipe()
	s := &Source{archive: archive, keys: set}
	if err != nil {
		return nil, fmt.Errorf("%w: check that the source can restart", err)
	}
	err = s.read(keyring)
	if err != nil {
		return nil, err
	}
	s.Version, err = snapshot.VaultVersion(archive)
	if err != nil {
		return nil, err
	}
	if s.Version == nil {
		return nil, errors.New("the snapshot does not record a version of Vault: upgrade the source, and save another")
	}
	return s, nil
}

func selectKeys(info snapshot.Info, keys seal.Keys) (seal.Keys, error) {
	if len(keys) < info.Threshold {
		return nil, fmt.Errorf("%w: it requires %d unseal keys, and got %d: add the others to the keys file", ErrKeys, info.Threshold, len(keys))
	}
	if err := info.Keys.CheckFormat(); err != nil {
		return nil, fmt.Errorf("%w: check that the source can restart", err)
	}
	set, complete := keys.Select(info.Threshold, info.Keys.RootKey().Fits)
	switch {
	case set != nil:
		return set, nil
	case complete:
		return nil, fmt.Errorf("%w: they are from another Vault, or from before or after a rekey", ErrKeys)
	}
	return nil, fmt.Errorf("%w: the snapshot requires %d of the %d, so pass only the keys of its Vault", ErrTooManyKeys, info.Threshold, len(keys))
}

// Keys returns a set of the keys that unseals the snapshot. It shares their memory.
func (s *Source) Keys() [][]byte { return s.keys }

// AuditDevices returns the audit devices by their paths, as Vault's API would.
func (s *Source) AuditDevices() map[string]*api.Audit {
	all := map[string]*api.Audit{}
	for _, device := range s.auditDevices {
		all[device.Path] = &api.Audit{Type: device.Type, Options: device.Options}
	}
	return all
}

func (s *Source) read(keyring barrier.Keyring) error {
	core := barrier.Entries{}
	err := snapshot.Entries(s.archive, func(e snapshot.Entry) (err error) {
		switch key := e.Key(); {
		case otherProducts[key] != "":
			return fmt.Errorf("the snapshot is from %s, which the stack does not run", otherProducts[key])
		case strings.HasPrefix(key, "core/"):
			core[key] = slices.Clone(e.Value())
		case strings.HasPrefix(key, tokenPrefix):
			var t token
			t, err = barrier.Decode[token](keyring, key, e.Value())
			if slices.Contains(t.Policies, "root") && t.Uses >= 0 {
				s.rootTokens = append(s.rootTokens, t)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	s.auditDevices, err = keyring.AuditDevices(core)
	if err != nil {
		return err
	}
	s.authMethods, err = keyring.Mounts(core, authTable, localAuthTable)
	return err
}
