package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/seal"
	"github.com/vaultproof/vaultproof/bootstrap/storage"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/vaultclient"
)

// shamir restores a snapshot with the unseal keys in the key store.
type shamir struct{ *restore }

// match reads the unseal keys and verifies that they match the snapshot.
func (r shamir) match(ctx context.Context, s *staged) error {
	if s.info.AutoUnseal() {
		return fmt.Errorf("nothing was changed, %w: it is from a Vault with the seal %.40q; restore it into a stack with "+
			"the same seal", ErrForeign, s.info.SealType)
	}
	if err := r.readShares(ctx, s); err != nil {
		return err
	}
	chooseErr := s.choose()
	switch {
	case errors.Is(chooseErr, errUnknown):
		r.log.Warn("cannot verify that the unseal keys in the key store match the snapshot; continuing", "reason", chooseErr.Error())
	case !s.fits:
		err := fmt.Errorf("nothing was changed, %w: the snapshot is from a different Vault, or Vault was rekeyed after it was taken; after a rekey, disable the newer versions of %s and the other unseal keys so that the earlier keys are read, or restore a different snapshot", ErrForeign, r.ring.Share(0))
		if chooseErr != nil {
			err = fmt.Errorf("%w. In addition, %w", err, chooseErr)
		}
		return err
	}
	return nil
}

// readShares reads every available unseal key. Missing or denied keys are tolerated if enough others remain.
func (r shamir) readShares(ctx context.Context, s *staged) error {
	if s.threshold > r.ring.Shares {
		return fmt.Errorf("nothing was changed, %w: the snapshot requires %d unseal keys, but only %d are configured: set --shares to the number of unseal keys of the Vault that took it", ErrForeign, s.threshold, r.ring.Shares)
	}
	var errs []error
	for i := range r.ring.Shares {
		share, err := r.ring.Get(ctx, r.ring.Share(i))
		if err != nil {
			errs = append(errs, err)
			if errors.Is(err, custody.ErrUnavailable) {
				break // the remaining reads would fail too
			}
			continue
		}
		s.kept = append(s.kept, share)
	}
	if len(s.kept) < s.threshold {
		return fmt.Errorf("nothing was changed, %w: the key store returned %d of the %d required unseal keys: %w", ErrForeign, len(s.kept), s.threshold, errors.Join(errs...))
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
	// Vault reports that it is sealed before it has finished sealing, and responds to the next request after that.
	_, _ = r.vault.SealStatus(ctx) // unseal repeats the request, and reports an error
	delay.Sleep(ctx, vaultclient.PortRelease)
	err := r.unseal(ctx, s.shares, s.threshold)
	switch {
	case errors.Is(err, seal.ErrWrong):
		// The stored keys never unsealed this storage, so it is still safe to wipe.
		return errors.Join(r.closed(ctx, s), r.dir.Begin(storage.Fresh{Purpose: storage.Restore, At: time.Now()}))
	case err != nil:
		return fmt.Errorf("the snapshot is loaded, but unsealing failed; the sidecar will retry: %w", err)
	}
	return nil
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
	st, err := r.vault.SealStatus(ctx)
	if err != nil {
		return err
	}
	unsealer := &seal.Opener{Vault: r.vault, Shares: inMemory(shares), N: len(shares)}
	defer unsealer.Wipe()
	if _, err := unsealer.Open(ctx, threshold, st, time.Now()); err != nil {
		return err
	}
	err = r.await(ctx, r.vault.Active)
	if err != nil {
		return fmt.Errorf("waiting for Vault to become active: %w", err)
	}
	return nil
}

// inMemory is a seal.Source that returns copies, because the opener overwrites the keys that it uses.
type inMemory [][]byte

func (m inMemory) Share(i int) string { return fmt.Sprint("unseal key ", i) }

func (m inMemory) Get(_ context.Context, id string) ([]byte, error) {
	for i, share := range m {
		if m.Share(i) == id {
			return append([]byte(nil), share...), nil
		}
	}
	return nil, fmt.Errorf("%s does not exist", id)
}
