package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// shamir restores a snapshot with the unseal keys in the key store.
type shamir struct{ *restore }

// match reads the unseal keys and verifies that they match the snapshot.
func (r shamir) match(ctx context.Context, s *staged) error {
	if s.info.AutoUnseal() {
		return fmt.Errorf("nothing was changed, %w: it is from a Vault with the seal %.40q; restore it into a stack with "+
			"the same seal", ErrForeign, s.info.Type)
	}
	if s.threshold > r.ring.Shares {
		return fmt.Errorf("nothing was changed, %w: the snapshot requires %d unseal keys, but only %d are configured: set --shares to the number of unseal keys of the Vault that took it", ErrForeign, s.threshold, r.ring.Shares)
	}
	var unread error
	s.kept, unread = r.ring.AllShares(ctx)
	if len(s.kept) < s.threshold {
		return fmt.Errorf("nothing was changed, %w: the key store returned %d of the %d required unseal keys: %w", ErrForeign,
			len(s.kept), s.threshold, cmp.Or(unread, fmt.Errorf("enable the versions of %s and the others", r.ring.Share(0))))
	}
	shares, keyring, err := s.kept.Open(s.info.Keys)
	keyring.Wipe()
	switch {
	case err == nil:
		s.shares = shares
	case !errors.Is(err, barrier.ErrWrongKey):
		return unusable(err)
	case unread != nil:
		return fmt.Errorf("nothing was changed, %w: some unseal keys cannot be read: %w", ErrForeign, unread)
	default:
		return fmt.Errorf("nothing was changed, %w: the snapshot is from a different Vault, or its versions of %s and the "+
			"other unseal keys are not enabled", ErrForeign, r.ring.Share(0))
	}
	return nil
}

// unusable is the error for a snapshot that no keys open.
func unusable(cause error) error {
	return fmt.Errorf("nothing was changed, %w: %w, so no keys unseal it; restore an earlier snapshot", snapshot.ErrBad, cause)
}

// load leaves Vault sealed.
func (r shamir) load(ctx context.Context, s *staged) error {
	manualKeys, err := r.vault.Init(ctx, s.total, s.threshold)
	if err != nil {
		return fmt.Errorf("%w; run the restore again", err)
	}
	s.manualKeys = manualKeys
	r.hit("restore-after-init")
	r.log.Info("initialized Vault with temporary keys; loading the snapshot")
	if err := r.unseal(ctx, manualKeys.Shares, s.threshold); err != nil {
		return fmt.Errorf("unsealing Vault to load the snapshot: %w", err)
	}
	r.hit("restore-before-load")
	if err := r.upload(ctx, manualKeys.Root, s); err != nil {
		return err
	}
	r.hit("restore-after-upload")
	// Vault responds before it loads the snapshot, and then seals itself because it lacks the snapshot's keys.
	err = r.await(ctx, func(ctx context.Context) (bool, error) {
		st, err := r.vault.SealStatus(ctx)
		return st.Sealed, err
	})
	if err != nil {
		return fmt.Errorf("waiting for Vault to load the snapshot: %w", err)
	}
	r.hit("restore-loaded")
	return nil
}

// open unseals Vault with the keys in the key store. It first marks the snapshot as loaded, so that the sidecar can
// finish after a crash. The marker stays until then, or mismatched keys would leave a Vault that can be neither unsealed
// nor wiped.
func (r shamir) open(ctx context.Context, s *staged) error {
	r.progress.now("unsealing Vault with the keys in the key store")
	if err := r.dir.Begin(storage.Fresh{Purpose: storage.Restore, Loaded: true, At: time.Now()}); err != nil {
		return err
	}
	r.hit("restore-before-unseal")
	err := r.unsealLoaded(ctx, s)
	switch {
	case errors.Is(err, seal.ErrWrong):
		// The stored keys never unsealed this storage, so it is still safe to wipe.
		return errors.Join(notLoaded(), r.dir.Begin(storage.Fresh{Purpose: storage.Restore, At: time.Now()}))
	case err != nil:
		return fmt.Errorf("the snapshot is loaded, but unsealing failed; the sidecar will retry: %w", err)
	}
	return nil
}

// unsealLoaded unseals Vault with the snapshot's keys, after load.
func (r shamir) unsealLoaded(ctx context.Context, s *staged) error {
	// Vault reports that it is sealed before it has finished sealing, and responds to the next request after that.
	_, _ = r.vault.SealStatus(ctx) // unseal reports an error
	delay.Sleep(ctx, vaultclient.PortRelease)
	return r.unseal(ctx, s.shares, s.threshold)
}

// notLoaded explains why keys that open the snapshot do not unseal Vault, which also seals itself if loading fails.
func notLoaded() error {
	return fmt.Errorf("%w: check Vault's log, and use kubectl describe to see whether its container was terminated; possible "+
		"causes are too little memory or a volume without space for a second copy; the partial data is deleted the next "+
		"time Vault starts (see /status); after that, run the restore again", ErrNotLoaded)
}

// unseal submits shares and waits until Vault is active.
func (r shamir) unseal(ctx context.Context, shares [][]byte, threshold int) error {
	_, err := seal.Submit(ctx, r.vault, shares[:threshold], true)
	if err != nil {
		return err
	}
	err = r.await(ctx, r.vault.Active)
	if err != nil {
		return fmt.Errorf("waiting for Vault to become active: %w", err)
	}
	return nil
}
