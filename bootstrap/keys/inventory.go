package keys

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Inventory counts the keys that the key store has ever held, in any state.
type Inventory struct {
	Shares int  // shares with at least one version
	Root   bool // the root token has at least one version
	Live   int  // keys with an enabled version
}

// Inventory counts the keys without reading them. A disabled or destroyed
// version counts: it belongs to a Vault that was initialised.
func (r *Ring) Inventory(ctx context.Context) (Inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	ids := r.vaultKeys()
	versions := make([][]custody.Version, len(ids))
	g, gctx := errgroup.WithContext(ctx)
	for i, id := range ids {
		g.Go(func() (err error) {
			versions[i], err = r.anyVersions(gctx, id)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return Inventory{}, err
	}
	var inv Inventory
	for i, v := range versions {
		switch {
		case len(v) == 0:
			continue
		case ids[i] == r.Root():
			inv.Root = true
		default:
			inv.Shares++
		}
		if len(enabled(v)) > 0 {
			inv.Live++
		}
	}
	return inv, nil
}

// HasTokens reports whether a secret for the sidecar's tokens has a readable version. Without a claim, that version is
// not the sidecar's, and rotation would disable it.
func (r *Ring) HasTokens(ctx context.Context) (bool, error) {
	for _, id := range r.tokens() {
		err := r.Readable(ctx, id)
		if err == nil || errors.Is(err, custody.ErrUnavailable) {
			return err == nil, err
		}
	}
	return false, nil
}

// vaultKeys names the secrets for the output of sys/init: each unseal key, then the root token.
func (r *Ring) vaultKeys() []string {
	var ids []string
	for i := range r.Shares {
		ids = append(ids, r.Share(i))
	}
	return append(ids, r.Root())
}

// Retire disables every version of the unseal keys and the root token. It is used before reinitializing a Vault that
// was initialized but never unsealed. An administrator can enable the versions again.
func (r *Ring) Retire(ctx context.Context) error {
	var errs []error
	for _, id := range r.vaultKeys() {
		versions, err := r.anyVersions(ctx, id)
		errs = append(errs, err)
		for _, v := range enabled(versions) {
			errs = append(errs, r.Disable(ctx, id, v.Name))
		}
	}
	return errors.Join(errs...)
}

// Disable makes a version unreadable until it is enabled again.
func (r *Ring) Disable(ctx context.Context, id, version string) error {
	failpoint.Hit("before-disable-" + id)
	//lint:ignore ownership the caller holds the incomplete claim, which it took when the key store had no keys
	if err := Call(ctx, id, func(ctx context.Context) error { return r.Store.Disable(ctx, id, version) }); err != nil {
		return err
	}
	failpoint.Hit("after-disable-" + id)
	return nil
}

// anyVersions is like Versions, but a secret that does not exist has none.
func (r *Ring) anyVersions(ctx context.Context, id string) ([]custody.Version, error) {
	versions, err := r.Versions(ctx, id)
	if errors.Is(err, custody.ErrNotFound) {
		return nil, nil
	}
	return versions, err
}

func enabled(versions []custody.Version) []custody.Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v custody.Version) bool { return v.State != custody.Enabled })
}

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
