// Package keycheck verifies that a restart would work: that the key store has the keys that open this pod's copy of
// Vault's storage. The keys are tested in the sidecar, and are not sent to Vault. If the pod itself is at fault, the
// package repairs it with a restart.
package keycheck

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Verifier tests the stored keys against Vault's storage or a snapshot.
type Verifier struct {
	Ring      *keys.Ring
	KMS       *kms.Key // nil for a Shamir seal
	Namespace string   // for the commands in messages; may be empty
	Log       *slog.Logger
}

// invalidError means that the keys are known not to work. Any other error means that this is unknown.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

func isInvalid(err error) bool {
	_, invalid := errors.AsType[invalidError](err)
	return invalid
}

// Opens returns an error unless a pod with these entries would unseal and become active. It reads no recovery key.
func (v Verifier) Opens(ctx context.Context, entries barrier.Entries) error {
	if v.KMS == nil && v.newestOpen(ctx, entries) {
		return nil
	}
	_, err := v.open(ctx, entries)
	return err
}

// newestOpen tests the keys that unsealing tries first. Unlike a search, that does not get slower with each rotation.
func (v Verifier) newestOpen(ctx context.Context, entries barrier.Entries) bool {
	v.Log.Info(keys.Reading)
	newest := make(seal.Keys, min(max(entries.Config().Threshold, 0), v.Ring.Shares))
	defer newest.Wipe()
	var wg sync.WaitGroup
	for i := range newest {
		wg.Go(func() { newest[i], _ = v.Ring.Get(ctx, v.Ring.Share(i)) }) // the search reports a failure
	}
	wg.Wait()
	_, keyring, err := newest.Open(entries)
	keyring.Wipe()
	return err == nil
}

// open also returns the versions of the unseal keys that Vault needs.
func (v Verifier) open(ctx context.Context, entries barrier.Entries) (needed versions, err error) {
	var keyring barrier.Keyring
	if v.KMS == nil {
		needed, err = v.search(ctx, func(stored seal.Keys) (set seal.Keys, err error) {
			set, keyring, err = stored.Open(entries)
			return set, err
		})
		// Unsealing stops before it searches the versions if too few secrets have a key.
		if err == nil && len(needed.secrets) < entries.Config().Threshold {
			err = needed.failure()
		}
	} else {
		if v.Ring.Used != nil { // the encryption keys pass through memory
			v.Ring.Used()
		}
		keyring, err = v.KMS.Open(ctx, entries)
	}
	keyring.Wipe()
	switch {
	case errors.Is(err, barrier.ErrTorn):
		return versions{}, invalidError{v.tornError()}
	case errors.Is(err, barrier.ErrWrongKey):
		return versions{}, v.mismatch("a pod that restarts stays sealed. Do not restart any pod")
	case v.KMS != nil && errors.Is(err, custody.ErrState):
		return versions{}, invalidError{fmt.Errorf("a pod that restarts stays sealed, because %w", err)}
	case err != nil:
		return versions{}, err
	}
	return needed, nil
}

// verify is open, and also tests the recovery keys.
func (v Verifier) verify(ctx context.Context, entries barrier.Entries) (versions, error) {
	needed, err := v.open(ctx, entries)
	if err != nil || v.KMS == nil {
		return needed, err
	}
	needed, err = v.search(ctx, func(stored seal.Keys) (seal.Keys, error) {
		return v.findRecoveryKeys(ctx, entries, stored)
	})
	if errors.Is(err, barrier.ErrWrongKey) {
		return versions{}, v.mismatch("they can neither generate a root token nor be rotated")
	}
	return needed, err
}

// findRecoveryKeys returns the set that combines to the recovery key, which Vault stores encrypted with Cloud KMS.
func (v Verifier) findRecoveryKeys(ctx context.Context, entries barrier.Entries, stored seal.Keys) (seal.Keys, error) {
	encrypted := entries.RecoveryKey()
	key, err := v.KMS.Decrypt(ctx, encrypted.WrappedKey)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	want := encrypted.Decrypt(key)
	if want == nil {
		return nil, errors.New("the format of Vault's encrypted recovery key is not recognized")
	}
	defer clear(want)
	matches := func(key []byte) bool { return subtle.ConstantTimeCompare(key, want) == 1 }
	set := stored.Find(entries.Config().Threshold, matches)
	if set == nil {
		return nil, barrier.ErrWrongKey
	}
	return set, nil
}

// versions describes where the key store has Vault's keys.
type versions struct {
	// bySecret has the newest version of each secret that is one of those keys.
	bySecret map[string]int
	// outdated means that one of these secrets has a newer version.
	outdated bool
	// secrets holds the secrets that have any readable version, and unread is the error of one that could not be read.
	secrets map[string]bool
	unread  error
}

// failure is the error if the keys that could be read are not sufficient.
func (v versions) failure() error {
	if v.unread != nil {
		return v.unread
	}
	return barrier.ErrWrongKey
}

// search reads all stored keys, and returns the versions of the set that find chooses.
func (v Verifier) search(ctx context.Context, find func(stored seal.Keys) (seal.Keys, error)) (versions, error) {
	v.Log.Info(keys.Reading)
	all, unread := v.Ring.ShareVersions(ctx)
	stored := seal.Keys(keys.Payloads(all))
	defer stored.Wipe()
	found := versions{bySecret: map[string]int{}, secrets: map[string]bool{}, unread: unread}
	set, err := find(stored)
	if errors.Is(err, barrier.ErrWrongKey) {
		err = found.failure()
	}
	if err != nil {
		return versions{}, err
	}
	for _, version := range all {
		found.secrets[version.Secret] = true
		if found.bySecret[version.Secret] == 0 && set.SameRekey(version.Payload) {
			found.bySecret[version.Secret] = version.Number
			found.outdated = found.outdated || version.Superseded
		}
	}
	return found, nil
}

func (v Verifier) mismatch(harm string) error {
	return invalidError{fmt.Errorf("%w: the key store lacks its current keys, so %s. If Vault was rekeyed manually, add "+
		"one of its new keys to each of the secrets %s to -%d. Otherwise, enable or restore their versions",
		barrier.ErrWrongKey, harm, v.Ring.Share(0), v.Ring.Shares-1)}
}

func (v Verifier) tornError() error {
	return fmt.Errorf("%w. The sidecar repairs that without losing a write, by restarting Vault in one pod at a time. "+
		"Wait until keys.result in /status of the active pod is verified, and then run `%s`",
		barrier.ErrTorn, rotate.Command(v.Namespace))
}

// outdatedWarning is empty if Vault needs the newest versions.
func (v Verifier) outdatedWarning(needed versions) string {
	if !needed.outdated {
		return ""
	}
	var list []string
	for _, secret := range slices.Sorted(maps.Keys(needed.bySecret)) {
		list = append(list, fmt.Sprintf("%s version %d", secret, needed.bySecret[secret]))
	}
	return fmt.Sprintf("Vault needs older keys than the newest in the key store, as it does after an interrupted rotation "+
		"or the restore of an earlier snapshot. Keep these versions enabled: %s. Rotate the keys again with `%s`",
		strings.Join(list, ", "), rotate.Command(v.Namespace))
}
