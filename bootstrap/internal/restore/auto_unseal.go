package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// autoUnseal restores a snapshot with the Cloud KMS key. It reads no recovery key.
type autoUnseal struct{ *restore }

// wrongKeyError is ErrForeign with the message of its cause, which names the key version instead of unseal keys.
type wrongKeyError struct{ error }

func (wrongKeyError) Is(target error) bool { return target == ErrForeign }

func (r autoUnseal) match(ctx context.Context, s *staged) error {
	keyring, err := r.key.Open(ctx, s.info.Keys)
	keyring.Wipe()
	if errors.Is(err, barrier.ErrTorn) || errors.Is(err, barrier.ErrFormat) {
		return unusable(err)
	}
	if err == nil {
		err = r.key.Check(ctx) // the empty Vault encrypts with the primary version
	}
	if err == nil {
		return nil
	}
	// A snapshot that needs a disabled version is this Vault's, so no other one is tried in its place.
	if errors.Is(err, custody.ErrInvalid) || !s.info.AutoUnseal() {
		err = wrongKeyError{err}
	}
	return fmt.Errorf("nothing was changed: %w", err)
}

// load leaves Vault unsealed.
func (r autoUnseal) load(ctx context.Context, s *staged) (err error) {
	s.manualKeys, err = r.vault.InitAutoUnseal(ctx, s.total, s.threshold)
	if err != nil {
		return fmt.Errorf("%w; run the restore again", err)
	}
	r.hit("restore-after-init")
	r.log.Info("initialized Vault with temporary keys; loading the snapshot")
	if err := r.await(ctx, r.vault.Active); err != nil {
		return fmt.Errorf("waiting for Vault to become active: %w", err)
	}
	temporary, err := r.vault.Cluster(ctx)
	if err != nil {
		return err
	}
	err = r.dir.Begin(storage.Fresh{Purpose: storage.Restore, Loaded: true, Temporary: temporary, At: time.Now()})
	if err != nil {
		return err
	}
	r.hit("restore-before-load")
	if err := r.upload(ctx, s.manualKeys.Root, s); err != nil {
		return err
	}
	r.hit("restore-after-upload")
	err = r.vault.AwaitReplaced(ctx, temporary, r.await)
	if errors.Is(err, vault.ErrNotReplaced) {
		return fmt.Errorf("%w: %w: check Vault's log, and follow the sidecar's progress in /status", ErrNotLoaded, err)
	}
	if err != nil {
		return fmt.Errorf("waiting for Vault to load the snapshot: %w", err)
	}
	r.hit("restore-loaded")
	return nil
}

// open hands Vault over to the sidecar, which restarts it and then removes the marker.
func (r autoUnseal) open(ctx context.Context, _ *staged) error {
	r.progress.now("waiting for the sidecar to restart Vault")
	r.unlock()
	err := r.await(ctx, func(ctx context.Context) (bool, error) {
		if _, marked, err := r.dir.Fresh(); marked || err != nil {
			return false, err
		}
		return r.vault.Active(ctx)
	})
	if err != nil {
		return fmt.Errorf("the snapshot is loaded, but Vault has not become active with it; see the sidecar's log: %w", err)
	}
	return nil
}
