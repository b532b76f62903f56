package keys

import (
	"context"
	"errors"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// CreateMissing creates each missing secret of this Vault, empty, and returns their number. With per-secret
// permissions the key store denies reads of nonexistent secrets; any denial after this call is real.
//
// An empty secret counts as neither a key nor a claim.
func (r *Ring) CreateMissing(ctx context.Context) (created int, err error) {
	for _, id := range append(r.vaultKeys(), r.ClaimID(), r.ProofID(), r.Provisioner(), r.Handover(), r.Snapshot()) {
		switch err := r.create(ctx, id); {
		case err == nil:
			created++
		case !errors.Is(err, custody.ErrExists):
			return created, err
		}
	}
	return created, nil
}
