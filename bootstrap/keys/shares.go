package keys

import (
	"cmp"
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

// Version is an enabled version of a secret.
type Version struct {
	Secret  string
	Number  int
	Payload []byte
	// Superseded means that the secret has a newer version, in any state.
	Superseded bool
}

// Payloads returns the payloads, which share their memory with the versions.
func Payloads(versions []Version) (payloads [][]byte) {
	for _, version := range versions {
		payloads = append(payloads, version.Payload)
	}
	return payloads
}

// AllShares returns the payloads of [Ring.ShareVersions].
func (r *Ring) AllShares(ctx context.Context) (shares [][]byte, unread error) {
	versions, unread := r.ShareVersions(ctx)
	return Payloads(versions), unread
}

// ShareVersions reads every enabled version of the unseal keys: the newest of each secret, then the one before, and so
// on. Vault needs older ones after a restore or an interrupted rotation. If a secret cannot be read, ShareVersions
// returns the other keys with the error. The caller overwrites them.
func (r *Ring) ShareVersions(ctx context.Context) (all []Version, unread error) {
	bySecret, errs := make([][]Version, r.Shares), make([]error, r.Shares)
	var wg sync.WaitGroup
	for i := range r.Shares {
		wg.Go(func() { bySecret[i], errs[i] = r.enabledVersions(ctx, r.Share(i)) })
	}
	wg.Wait()
	for age, found := 0, true; found; age++ {
		found = false
		for _, versions := range bySecret {
			if age < len(versions) {
				all, found = append(all, versions[age]), true
			}
		}
	}
	return all, cmp.Or(errs...)
}

// enabledVersions returns the newest first. It reads by number, because list requests have a small quota and can lag.
func (r *Ring) enabledVersions(ctx context.Context, id string) (versions []Version, err error) {
	for number := 1; ; number++ {
		s, err := r.ReadVersion(ctx, id, strconv.Itoa(number))
		switch {
		case errors.Is(err, custody.ErrNotFound):
			return versions, nil
		case err != nil && !errors.Is(err, custody.ErrState) && !errors.Is(err, custody.ErrCorrupt):
			return versions, err
		case len(versions) > 0:
			versions[0].Superseded = true
		}
		if err == nil {
			versions = slices.Insert(versions, 0, Version{Secret: id, Number: number, Payload: s.Payload})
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
