package keys

import (
	"context"
	"errors"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"golang.org/x/sync/errgroup"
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
			versions[i], err = r.versions(gctx, id)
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
		versions, err := r.versions(ctx, id)
		errs = append(errs, err)
		for _, v := range enabled(versions) {
			errs = append(errs, r.Disable(ctx, id, v.Name))
		}
	}
	return errors.Join(errs...)
}

// Disable makes a version unreadable until it is enabled again.
func (r *Ring) Disable(ctx context.Context, id, version string) error {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	failpoint.Hit("before-disable-" + id)
	//lint:ignore ownership the caller holds the incomplete claim, which it took when the key store had no keys
	if err := r.Store.Disable(ctx, id, version); err != nil {
		return &Failure{ID: id, Err: err}
	}
	failpoint.Hit("after-disable-" + id)
	return nil
}

// versions lists a secret's versions, newest first; none if there is no such
// secret.
func (r *Ring) versions(ctx context.Context, id string) ([]custody.Version, error) {
	r.used() // the list may lag, so Versions also reads payloads
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	v, err := r.Store.Versions(ctx, id)
	if err != nil && !errors.Is(err, custody.ErrNotFound) {
		return nil, &Failure{ID: id, Err: err}
	}
	return v, nil
}

func enabled(versions []custody.Version) (out []custody.Version) {
	for _, v := range versions {
		if v.State == custody.Enabled {
			out = append(out, v)
		}
	}
	return out
}
