package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// ErrAmbiguous means that only the operator can choose a snapshot.
var ErrAmbiguous = errors.New("several Vaults that may be serving have stored snapshots of this data, so latest chooses none")

// All returns the snapshots in the store, newest first, or ErrNone.
func All(ctx context.Context, store objectstore.Store) ([]Found, error) {
	all, err := list(ctx, store, "")
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("finding the newest snapshot in %s: %w", store.URL(""), ErrNone)
	}
	var found []Found
	for _, a := range slices.Backward(all) {
		found = append(found, Found{Name: a.Name, Cluster: Named(a.Name).Cluster, At: a.at, Size: a.Size})
	}
	return found, nil
}

// Newest returns the newest snapshot of each series in the store, newest first.
func Newest(ctx context.Context, store objectstore.Store) ([]Found, error) {
	all, err := All(ctx, store)
	return firstOfEach(all, func(a, b Found) bool { return a.Cluster == b.Cluster }), err
}

func firstOfEach(all []Found, same func(a, b Found) bool) (first []Found) {
	for _, one := range all {
		if !slices.ContainsFunc(first, func(other Found) bool { return same(one, other) }) {
			first = append(first, one)
		}
	}
	return first
}

// Catalog relates the snapshots of a store to the deployments that took them.
type Catalog struct {
	All     []Found      // newest first
	History keys.History // empty if the claim is unreadable
	Own     string       // the deployment that restores, if it is known
	// Replaces means that the deployment supersedes another, whose newer snapshot may be the one that the operator wants.
	Replaces bool
}

// Author returns the current name of the deployment that took a snapshot. If that is unknown, it returns the series.
func (c Catalog) Author(one Found) string {
	author := c.History.Author(one.Cluster)
	switch {
	case author != "":
		return c.History.CurrentName(author)
	case c.Own != "" && one.Cluster == Series(vaultOf(one.Cluster), c.Own, nil):
		return c.History.CurrentName(c.Own)
	}
	return one.Cluster
}

func (c Catalog) sameAuthor(a, b Found) bool { return c.Author(a) == c.Author(b) }

// IsOwn reports whether the deployment that restores took a snapshot.
func (c Catalog) IsOwn(one Found) bool {
	return c.Own != "" && c.Author(one) == c.History.CurrentName(c.Own)
}

// Latest returns the choice for each cluster ID in the store. A choice is one snapshot, or the newest of each
// deployment that may serve, if there are several and none is the one that restores.
func (c Catalog) Latest() (choices [][]Found) {
	for _, newest := range firstOfEach(c.All, func(a, b Found) bool { return SameVault(a.Cluster, b.Cluster) }) {
		current := firstOfEach(slices.DeleteFunc(slices.Clone(c.All), func(one Found) bool {
			return !SameVault(one.Cluster, newest.Cluster) || c.History.Outdated(c.Author(one), one.At)
		}), c.sameAuthor)
		own := slices.IndexFunc(current, c.IsOwn)
		switch {
		case len(current) == 0: // the Vault that may serve has taken no snapshot
			current = []Found{newest}
		case own == 0, own > 0 && !c.Replaces && c.History.Author(vaultOf(newest.Cluster)) != "":
			// Without the start of the claim, a newer snapshot may be from this deployment too, or from its successor.
			current = current[own : own+1]
		}
		choices = append(choices, current)
	}
	return choices
}

// Before returns the snapshot of the same Vault that precedes one, from the same deployment if possible.
func (c Catalog) Before(name string) (Found, bool) {
	i := slices.IndexFunc(c.All, func(one Found) bool { return one.Name == name })
	if i < 0 {
		return Found{}, false
	}
	older := slices.DeleteFunc(slices.Clone(c.All[i+1:]), func(one Found) bool { return !SameVault(one.Cluster, c.All[i].Cluster) })
	if len(older) == 0 {
		return Found{}, false
	}
	return older[max(slices.IndexFunc(older, func(one Found) bool { return c.sameAuthor(one, c.All[i]) }), 0)], true
}
