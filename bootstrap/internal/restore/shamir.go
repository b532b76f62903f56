package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// shamir restores a snapshot with the unseal keys in the key store.
type shamir struct{ *restore }

// match reads the unseal keys and verifies that they match the snapshot.
func (r shamir) match(ctx context.Context, s *staged) error {
	if s.info.AutoUnseal() {
		return fmt.Errorf("nothing was changed, %w: it is from a Vault with the seal %.40q; restore it into a stack with "+
			"the same seal", ErrForeign, s.info.SealType)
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
	s.shares = s.kept.Find(s.threshold, s.info.Fits)
	s.fits = s.shares != nil
	switch {
	case s.fits:
	case len(blob.Parse(s.info.Sealed).Sealed) == 0:
		r.log.Warn("cannot verify that the unseal keys in the key store match the snapshot, whose format is unknown; continuing")
		s.shares = s.kept[:s.threshold]
	case unread != nil:
		return fmt.Errorf("nothing was changed, %w: some unseal keys cannot be read: %w", ErrForeign, unread)
	default:
		return fmt.Errorf("nothing was changed, %w: the snapshot is from a different Vault, or its versions of %s and the "+
			"other unseal keys are not enabled", ErrForeign, r.ring.Share(0))
	}
	return nil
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
		return errors.Join(r.closed(ctx, s), r.dir.Begin(storage.Fresh{Purpose: storage.Restore, At: time.Now()}))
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

// closed explains why the stored keys do not unseal Vault: they belong to another Vault, or loading failed. In the
// latter case Vault also seals itself, but still accepts the temporary keys.
func (r shamir) closed(ctx context.Context, s *staged) error {
	const then = "the partial data is deleted the next time Vault starts (see /status)"
	failed := s.fits
	if !failed && r.unseal(ctx, s.manualKeys.Shares, s.threshold) == nil {
		failed = true
		if client, err := r.vault.As(s.manualKeys.Root); err == nil {
			_ = client.Sys().SealWithContext(ctx) // on failure, the sidecar restarts it
		}
	}
	if failed {
		return fmt.Errorf("%w: check Vault's log, and use kubectl describe to see whether its container was terminated; possible causes are too little memory or a volume without space for a second copy; %s; after that, run the restore again", ErrNotLoaded, then)
	}
	return fmt.Errorf("%w: Vault loaded the snapshot but remains sealed; %s", ErrForeign, then)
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
