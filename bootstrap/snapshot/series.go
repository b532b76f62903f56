package snapshot

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// A series holds the snapshots of one deployment, and its name ends each snapshot's name. That name is the proof of
// ownership. A restored Vault has the original's cluster ID, so its series also names the deployment. Earlier releases
// take such a series for another cluster, and so leave it unchanged too.

// Series returns the series of a deployment (see keys.DeploymentOf). The functions of this package accept it in place
// of a cluster ID.
func Series(cluster, deployment string, history keys.History) string {
	return short(cluster) + history.SeriesSuffix(deployment)
}

// SameVault reports whether two series have the same cluster ID.
func SameVault(a, b string) bool { return vaultOf(a) == vaultOf(b) }

// vaultOf returns the part of a series that is from the cluster ID.
func vaultOf(series string) string {
	cluster, _, _ := strings.Cut(short(series), ".")
	return cluster
}

// InSeries returns a Source whose Cluster is the series of a deployment, if the deployment is known.
func InSeries(source Source, ring keys.Ring, deployment string) Source {
	if deployment == "" {
		return source
	}
	tokens := ring
	ring.Used = nil // the claim contains no secret
	return &seriesSource{Source: source, ring: &ring, tokens: &tokens, deployment: deployment}
}

type seriesSource struct {
	Source
	ring, tokens *keys.Ring
	deployment   string
	history      keys.History // cached, because the deployment that initialized Vault never changes
}

// Cluster implements Source.
func (s *seriesSource) Cluster(ctx context.Context) (string, error) {
	cluster, err := s.Source.Cluster(ctx)
	if err != nil {
		return "", err
	}
	if s.history == nil {
		s.history, err = s.ring.ReadHistory(ctx)
	}
	if errors.Is(err, custody.ErrUnavailable) && s.tokens.Readable(ctx, s.tokens.Snapshot()) == nil {
		err = nil // only the claim's region is down
	}
	// An unreadable claim must not prevent snapshots. Without a claim, the series is one that no other Vault has.
	if err != nil && !errors.Is(err, custody.ErrDenied) && !errors.Is(err, custody.ErrCorrupt) {
		return "", fmt.Errorf("determining which snapshots belong to this Vault: %w", err)
	}
	if initial := s.history.Initial(); initial.Found() && keys.DeploymentOf(initial.Holder) == "" {
		return cluster, nil // an old claim, which does not show who initialized Vault
	}
	return Series(cluster, s.deployment, s.history), nil
}

// DeleteSeries deletes the snapshots of a series. It tolerates concurrent deletion.
func DeleteSeries(ctx context.Context, store objectstore.Store, series string) error {
	all, err := list(ctx, store, series)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) { // for example, the bucket was deleted
		return err
	}
	for _, one := range all {
		if err := deleteOwned(ctx, store, series, one.Name); err != nil {
			return err
		}
	}
	return nil
}

// deleteOwned deletes a snapshot of a series. One that no longer exists is not an error.
func deleteOwned(ctx context.Context, store objectstore.Store, series, name string) error {
	if _, of, ok := taken(name); !ok || of != short(series) {
		return fmt.Errorf("refusing to delete %s, which is not a snapshot of Vault %q", store.URL(name), series)
	}
	//lint:ignore ownership only one deployment writes to a series
	if err := store.Delete(ctx, name); !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	return nil
}
