package keys

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// maxShares is the maximum number of unseal keys.
const maxShares = 20

// Secrets returns the names of all secrets that a Vault's sidecars may have created. The claim is last, because it is
// the proof of ownership of the others.
func (r *Ring) Secrets() []string {
	names := append(r.tokens(), r.Root(), r.ProofID())
	for i := range maxShares {
		names = append(names, r.Share(i))
	}
	return append(names, r.ClaimID())
}

// tokens names the secrets that the sidecar rotates.
func (r *Ring) tokens() []string { return []string{r.Provisioner(), r.Handover(), r.Snapshot()} }

// DeleteClaimed deletes the secrets that were written under a claim, whose only user the caller must be. It returns an
// [owned.Kept] for each secret with other content, such as the unseal keys that an operator stored manually.
func DeleteClaimed(ctx context.Context, store *custody.Client, prefix string, history History) error {
	ring := Ring{Prefix: prefix}
	claim, err := store.Inspect(ctx, ring.ClaimID())
	if err != nil {
		return err
	}
	initial := history.Initial()
	var claimed, stored time.Time // stored is zero if the initialization was interrupted
	for _, v := range claim.Versions {
		claimed = v.Created
		if initial.Phase == Stored && v.Name == initial.Version {
			stored = v.Created
		}
	}
	// Deployments that share the keys do not disable each other's tokens.
	wasShared := slices.ContainsFunc(history, func(s Signature) bool { return s.Restored && s.Deployment() != initial.Deployment() })
	rotations, err := ring.rotations(ctx, store)
	if err != nil {
		return err
	}
	var kept error
	for _, id := range ring.Secrets() {
		proof := custody.Proof{From: claimed, Until: stored, Also: rotations, Module: prefix}
		switch {
		case id == ring.ClaimID():
			proof.Until = claim.Versions[0].Created
		case id == ring.ProofID(): // its test value precedes the claim
			proof.From = time.Time{}
		case slices.Contains(ring.tokens(), id):
			proof.Until, proof.Rotated = time.Time{}, !wasShared
		}
		err := store.DeleteOwned(ctx, id, proof)
		if err != nil && !owned.IsKept(err) {
			return errors.Join(kept, err)
		}
		kept = errors.Join(kept, err)
	}
	return kept
}
