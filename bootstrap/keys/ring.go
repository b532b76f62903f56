// Package keys defines how a Vault's keys are laid out in the key store and written to it: every write is verified by
// reading it back, writes are idempotent, and an atomic create decides the initialization claim.
// Not intended for use outside vaultproof.
package keys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// CallTimeout bounds one call to the key store, including the client's retries.
const CallTimeout = 5 * time.Second

// Store is the part of the key store API that the sidecar uses.
type Store interface {
	Create(ctx context.Context, id string) error
	Add(ctx context.Context, id string, payload []byte) (version string, err error)
	Read(ctx context.Context, id string) (custody.Secret, error)
	ReadVersion(ctx context.Context, id, version string) (custody.Secret, error)
	Versions(ctx context.Context, id string) ([]custody.Version, error)
	Disable(ctx context.Context, id, version string) error
	Destroy(ctx context.Context, id, version string) error
}

// Ring is one Vault's keys in the key store.
type Ring struct {
	Store  Store
	Prefix string // of every secret's name, e.g. "vault"
	Shares int    // number of unseal keys
	// Used, if set, is called before a secret passes through memory, where unwiped buffers may keep copies.
	Used func()
}

// Share names the secret of the i-th share, from 0.
func (r *Ring) Share(i int) string { return fmt.Sprintf("%s-unseal-share-%d", r.Prefix, i) }

// Root names the secret of the root token.
func (r *Ring) Root() string { return r.Prefix + "-root-token" }

// Provisioner names the secret of the provisioner token.
func (r *Ring) Provisioner() string { return r.Prefix + "-provisioner-token" }

// Handover names the secret of the token that makes the active Vault step down.
func (r *Ring) Handover() string { return r.Prefix + "-handover-token" }

// Snapshot names the secret of the token that takes snapshots, if any are taken.
func (r *Ring) Snapshot() string { return r.Prefix + "-snapshot-token" }

// Get reads the newest enabled version of a secret.
func (r *Ring) Get(ctx context.Context, id string) ([]byte, error) {
	s, err := r.Read(ctx, id)
	return s.Payload, err
}

// Readable returns an error if the newest version of a secret cannot be read, regardless of older versions. It makes
// one call to the key store, whereas Get may make several.
func (r *Ring) Readable(ctx context.Context, id string) error {
	s, err := r.ReadVersion(ctx, id, "latest")
	clear(s.Payload)
	return err
}

// Read is like Get, and also returns the number of the version.
func (r *Ring) Read(ctx context.Context, id string) (custody.Secret, error) {
	return access(ctx, r, id, func(ctx context.Context) (custody.Secret, error) { return r.Store.Read(ctx, id) })
}

// ReadVersion reads a version by its number.
func (r *Ring) ReadVersion(ctx context.Context, id, version string) (custody.Secret, error) {
	return access(ctx, r, id, func(ctx context.Context) (custody.Secret, error) { return r.Store.ReadVersion(ctx, id, version) })
}

// Versions lists a secret's versions, newest first. It counts as a use, because the key store's client also reads
// payloads while the list lags.
func (r *Ring) Versions(ctx context.Context, id string) ([]custody.Version, error) {
	return access(ctx, r, id, func(ctx context.Context) ([]custody.Version, error) { return r.Store.Versions(ctx, id) })
}

// access is [Call] for a request in which a secret passes through memory.
func access[T any](ctx context.Context, r *Ring, id string, request func(context.Context) (T, error)) (T, error) {
	if r.Used != nil {
		r.Used()
	}
	var result T
	err := Call(ctx, id, func(ctx context.Context) (err error) {
		result, err = request(ctx)
		return err
	})
	return result, err
}

// Call makes one request to the key store with a timeout, and names the secret in any error.
func Call(ctx context.Context, id string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	if err := request(ctx); err != nil {
		return &Failure{ID: id, Err: err}
	}
	return nil
}

// Put stores payload and reads it back. If the newest version holds it
// already, nothing is written, so Put may be repeated after any failure.
func (r *Ring) Put(ctx context.Context, id string, payload []byte) error {
	_, err := r.PutVersion(ctx, id, payload)
	return err
}

// PutVersion is like Put, and also returns the number of the version that holds payload. It reads back by number,
// because Secret Manager's "latest" alias may lag.
func (r *Ring) PutVersion(ctx context.Context, id string, payload []byte) (string, error) {
	denied, err := r.ensure(ctx, id)
	if err != nil {
		return "", err
	}
	if s, err := r.Read(ctx, id); err == nil && bytes.Equal(s.Payload, payload) {
		clear(s.Payload)
		return s.Version, nil
	}
	version, err := r.write(ctx, id, payload)
	if denied != nil && errors.Is(err, custody.ErrNotFound) {
		return "", denied
	}
	return version, err
}

// ensure creates a secret unless it exists. The key store checks permissions first, so the secret may exist even if
// creation is denied. The caller returns denied if it turns out not to exist.
func (r *Ring) ensure(ctx context.Context, id string) (denied, err error) {
	err = r.create(ctx, id)
	switch {
	case errors.Is(err, custody.ErrExists):
		return nil, nil
	case errors.Is(err, custody.ErrDenied):
		return err, nil
	}
	return nil, err
}

// write adds a version to a secret that is there, and reads it back.
func (r *Ring) write(ctx context.Context, id string, payload []byte) (string, error) {
	failpoint.Hit("before-add-" + id)
	version, err := access(ctx, r, id, func(ctx context.Context) (string, error) { return r.Store.Add(ctx, id, payload) })
	if err != nil {
		return "", err
	}
	failpoint.Hit("after-add-" + id)
	s, err := r.ReadVersion(ctx, id, version)
	if err != nil {
		return "", err
	}
	defer clear(s.Payload)
	if !bytes.Equal(s.Payload, payload) {
		return "", &Failure{ID: id, Err: fmt.Errorf("version %s was written, but different content was read back: %w", version, custody.ErrCorrupt)}
	}
	return version, nil
}

func (r *Ring) create(ctx context.Context, id string) error {
	failpoint.Hit("before-create-" + id)
	if err := Call(ctx, id, func(ctx context.Context) error { return r.Store.Create(ctx, id) }); err != nil {
		return err
	}
	failpoint.Hit("after-create-" + id)
	return nil
}

// Keep stores all keys and reads each back. The unseal keys go first, because they can also regenerate a lost root
// token. Keep continues after a failure, to lose as few keys as possible.
func (r *Ring) Keep(ctx context.Context, k *vault.Keys) error {
	var errs []error
	for i, share := range k.Shares {
		errs = append(errs, r.Put(ctx, r.Share(i), share))
	}
	errs = append(errs, r.Put(ctx, r.Root(), k.Root))
	return errors.Join(errs...)
}
