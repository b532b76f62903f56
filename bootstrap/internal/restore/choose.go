package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// latest selects the newest snapshot that matches the unseal keys.
const latest = "latest"

// fetch downloads the snapshot that the operator has chosen, and matches it against the unseal keys.
func (r *restore) fetch(ctx context.Context) (*staged, error) {
	if r.name != latest {
		return r.fetchOrAdvise(ctx, r.name)
	}
	all, err := snapshot.All(ctx, r.store)
	if err != nil {
		return nil, err
	}
	catalog := r.catalog(ctx, all)
	// Other Vaults can use the same location, and only the keys show which one this is.
	var errs []error
	for _, choice := range catalog.Latest() {
		s, err := r.fetchOrAdvise(ctx, choice[0].Name)
		foreign := errors.Is(err, ErrForeign) && !errors.Is(err, custody.ErrUnavailable)
		switch {
		case len(choice) > 1 && !foreign:
			if err == nil {
				s.close()
			}
			return nil, r.ambiguous(catalog, choice)
		case err == nil:
			return s, nil
		case !foreign:
			return nil, errors.Join(append([]error{err}, errs...)...)
		}
		r.log.Warn("the newest snapshot of a Vault in this location does not match the keys", "reason", err.Error())
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// catalog reads the claim only if that can affect the choice.
func (r *restore) catalog(ctx context.Context, all []snapshot.Found) snapshot.Catalog {
	c := snapshot.Catalog{All: all, Own: keys.DeploymentOf(r.user.Holder), Replaces: len(r.named) > 0}
	if r.claim != nil || slices.ContainsFunc(all, func(one snapshot.Found) bool { return one.Cluster != all[0].Cluster }) {
		c.History = r.readClaim(ctx).History
	}
	return c
}

// fetchOrAdvise names the next newest snapshot after one that is unusable. Only the operator can accept the older data.
func (r *restore) fetchOrAdvise(ctx context.Context, name string) (*staged, error) {
	s, err := r.fetchOne(ctx, name)
	if !errors.Is(err, snapshot.ErrBad) && !errors.Is(err, ErrForeign) {
		return s, err
	}
	all, _ := snapshot.All(ctx, r.store) // the advice is optional
	next, found := r.catalog(ctx, all).Before(name)
	if !found {
		return nil, err
	}
	return nil, fmt.Errorf("%w. To restore the next newest snapshot, run `%s`", err, r.command(next))
}

func (r *restore) ambiguous(catalog snapshot.Catalog, choice []snapshot.Found) error {
	var options []string
	for _, one := range choice {
		options = append(options, fmt.Sprintf("for that of %s, run `%s`", catalog.Author(one), r.command(one)))
	}
	return fmt.Errorf("nothing was restored: %w: %s", snapshot.ErrAmbiguous, strings.Join(options, "; "))
}

// command returns this command for another snapshot.
func (r *restore) command(one snapshot.Found) string {
	from := one.Name
	if r.byURL {
		from = r.store.URL(one.Name)
	}
	if len(r.named) > 0 {
		from += " --supersede " + strings.Join(r.named, ",")
	}
	return "bootstrap restore --from " + from
}
