package drill

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/barrier"
	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// shamir unseals the temporary Vault with the unseal keys in the key store.
type shamir struct{ *drill }

func (d shamir) keys() string {
	return fmt.Sprintf("the unseal keys %s to -%d in the key store", d.ring.Share(0), d.ring.Shares-1)
}

func (d shamir) fits(ctx context.Context, info snapshot.Info) bool {
	shares, _ := d.ring.AllShares(ctx) // the drill reports a key store that fails
	defer seal.Keys(shares).Wipe()
	set, keyring, _ := seal.Keys(shares).Open(info.Keys) // the drill of a torn snapshot must fail
	keyring.Wipe()
	return set != nil
}

func (d shamir) restore(ctx context.Context, t *trial, c candidate) error {
	if c.info.AutoUnseal() {
		return fmt.Errorf("the snapshot is from a Vault with the seal %.40q, but the drill has no --kms-key", c.info.Type)
	}
	// A Vault with a torn rekey can unseal, and would fail only when it does not become active.
	shares, _ := d.ring.AllShares(ctx) // unsealing reports missing keys
	_, keyring, err := seal.Keys(shares).Open(c.info.Keys)
	seal.Keys(shares).Wipe()
	keyring.Wipe()
	if errors.Is(err, barrier.ErrTorn) {
		return err
	}
	if err := d.start(ctx, t, sealAccess{}); err != nil {
		return err
	}
	temporary, err := t.Init(ctx, t.shares, t.threshold)
	if err != nil {
		return untried("preparing an empty Vault", err)
	}
	defer temporary.Wipe()
	for _, share := range temporary.Shares[:t.threshold] {
		if _, err := t.Submit(ctx, share); err != nil {
			return untried("preparing an empty Vault", err)
		}
	}
	if _, err := t.load(ctx, temporary.Root, c.path); err != nil {
		return err
	}
	// Vault seals itself, because it lacks the snapshot's keys.
	err = t.await(ctx, func(ctx context.Context) (bool, error) {
		st, err := t.SealStatus(ctx)
		return st.Sealed, err
	})
	if err != nil {
		return fmt.Errorf("waiting for Vault to load the snapshot: %w", err)
	}
	return d.open(ctx, t)
}

// open unseals Vault with the keys in the key store.
func (d shamir) open(ctx context.Context, t *trial) error {
	unsealer := &seal.Opener{Vault: t.Client, Shares: d.ring, N: d.ring.Shares}
	defer unsealer.Wipe()
	st, err := t.SealStatus(ctx)
	if err != nil {
		return fmt.Errorf("reading the seal status of the restored Vault: %w", err)
	}
	_, err = unsealer.Open(ctx, t.threshold, st, time.Now())
	switch {
	case keyStoreFailed(err):
		return untried("reading the unseal keys from the key store", err)
	case err != nil:
		return fmt.Errorf("unsealing the restored Vault: %w", err)
	}
	return nil
}
