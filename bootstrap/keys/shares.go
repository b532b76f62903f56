package keys

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Reading is logged before the keys are read while Vault is unsealed. It explains the reads to the check OPS-03.
const Reading = "accessing the keys in the key store"

// AllShares reads every enabled version of the unseal keys: the newest of each secret, then the one before, and so on.
// Vault needs older ones after a restore or an interrupted rotation. If a secret cannot be read, AllShares returns the
// other keys with the error. The caller overwrites them.
func (r *Ring) AllShares(ctx context.Context) (shares [][]byte, unread error) {
	versions, errs := make([][][]byte, r.Shares), make([]error, r.Shares)
	var wg sync.WaitGroup
	for i := range r.Shares {
		wg.Go(func() { versions[i], errs[i] = r.enabledPayloads(ctx, r.Share(i)) })
	}
	wg.Wait()
	for age, found := 0, true; found; age++ {
		found = false
		for i, payloads := range versions {
			if age < len(payloads) {
				shares, found = append(shares, payloads[age]), true
			}
			if unread == nil {
				unread = errs[i]
			}
		}
	}
	return shares, unread
}

// enabledPayloads returns the newest first. It reads by number, because list requests have a small quota and can lag.
func (r *Ring) enabledPayloads(ctx context.Context, id string) (payloads [][]byte, err error) {
	for number := 1; ; number++ {
		s, err := r.ReadVersion(ctx, id, strconv.Itoa(number))
		switch {
		case err == nil:
			payloads = slices.Insert(payloads, 0, []byte(s.Payload))
		case errors.Is(err, custody.ErrNotFound):
			return payloads, nil
		case !errors.Is(err, custody.ErrState) && !errors.Is(err, custody.ErrCorrupt):
			return payloads, err
		}
	}
}

// A version of the proof secret with the payload rotationMark shows that the sidecar added the unseal keys of the
// following rotationPeriod. [DeleteClaimed] requires that proof.
const (
	rotationMark   = "rotation"
	rotationPeriod = time.Minute
)

// AddShares stores the keys of a rekey, and reads each back. The earlier versions stay enabled, because snapshots and
// other Vaults that share the keys need them.
func (r *Ring) AddShares(ctx context.Context, shares [][]byte) error {
	ctx, cancel := context.WithTimeout(ctx, rotationPeriod)
	defer cancel()
	_, err := r.ensure(ctx, r.ProofID())
	if err == nil {
		_, err = r.write(ctx, r.ProofID(), []byte(rotationMark))
	}
	if err != nil {
		return err
	}
	for i, share := range shares {
		err := r.Put(ctx, r.Share(i), share)
		if err != nil {
			return err
		}
	}
	return nil
}

// rotations returns the periods in which AddShares ran.
func (r *Ring) rotations(ctx context.Context, store *custody.Client) (periods []custody.Period, err error) {
	proof, err := store.Inspect(ctx, r.ProofID())
	if err != nil && !errors.Is(err, custody.ErrNotFound) {
		return nil, err
	}
	for _, v := range proof.Versions {
		s, err := store.ReadVersion(ctx, r.ProofID(), v.Name)
		if errors.Is(err, custody.ErrUnavailable) { // any other error leaves the keys unproven
			return nil, err
		}
		if string(s.Payload) == rotationMark {
			periods = append(periods, custody.Period{From: v.Created, Until: v.Created.Add(rotationPeriod)})
		}
	}
	return periods, nil
}
