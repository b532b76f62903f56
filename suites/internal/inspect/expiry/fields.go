package expiry

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// Reader evaluates one Vault at one point in time.
type Reader struct {
	Client *api.Client
	// Rand selects the sample of a large collection.
	Rand *rand.Rand
	Now  time.Time
}

// read returns no fields for a path that does not exist.
func (r Reader) read(ctx context.Context, path string) (walk.Fields, error) {
	secret, err := r.Client.Logical().ReadWithContext(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	if secret == nil {
		return nil, nil
	}
	return secret.Data, nil
}

// mountsOf returns the sorted paths of the mounts that have one of the types.
func mountsOf(mounts map[string]*api.MountOutput, types ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(mounts)), func(path string) bool { return !slices.Contains(types, mounts[path].Type) })
}

// each evaluates all keys, or a sample of them, concurrently. An error for one key does not end the others.
func (r Reader) each(ctx context.Context, what string, keys []string, limit int, evaluate func(context.Context, string) (assess.Result, error)) (all assess.Result) {
	results, coverage, err := walk.Sample(ctx, r.Rand, what, keys, limit, func(ctx context.Context, key string) (assess.Result, error) {
		result, err := evaluate(ctx, key)
		result.Unchecked(key, err)
		return result, nil
	})
	all.Unchecked("the "+what, err)
	all.Cover(coverage)
	all.Add(results...)
	return all
}
