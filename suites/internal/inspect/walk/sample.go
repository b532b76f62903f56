package walk

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sync/errgroup"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// The sizes above which a check samples a collection in Vault.
const (
	MaxTokens = 2000
	MaxLeases = 500
	MaxRoles  = 1000
	MaxMounts = 250
)

// concurrency is the number of requests that one walk has in flight.
const concurrency = 8

// Keys lists a path in Vault. A path without entries has no keys and is not an error.
func Keys(ctx context.Context, c *api.Client, path string) ([]string, error) {
	keys, err := vaultclient.List(ctx, c, path)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", path, err)
	}
	return keys, nil
}

// Sample calls read for every key, or for a random sample of limit keys if there are more, and returns the results in
// the order of the keys. The calls to read are concurrent, and the first error ends the walk. To keep to [Rate], read
// must use a client from [Read] or [Limit].
func Sample[K, V any](ctx context.Context, random *rand.Rand, what string, keys []K, limit int, read func(context.Context, K) (V, error)) ([]V, report.Coverage, error) {
	picked := pick(random, keys, limit)
	results := make([]V, len(picked))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for i, key := range picked {
		group.Go(func() (err error) {
			if err := running.Err(); err != nil {
				return err
			}
			results[i], err = read(running, key)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, report.Coverage{What: what}, err
	}
	return results, report.Coverage{What: what, Checked: len(picked), Total: len(keys)}, nil
}

// pick returns at most limit random keys in their original order.
func pick[K any](random *rand.Rand, keys []K, limit int) []K {
	if len(keys) <= limit {
		return keys
	}
	indexes := random.Perm(len(keys))[:limit]
	slices.Sort(indexes)
	picked := make([]K, limit)
	for i, index := range indexes {
		picked[i] = keys[index]
	}
	return picked
}

// Strings returns the strings in a JSON array.
func Strings(field any) []string {
	items, _ := field.([]any)
	all := make([]string, 0, len(items))
	for _, item := range items {
		if text, ok := item.(string); ok {
			all = append(all, text)
		}
	}
	return all
}

// MountsOfType returns the sorted paths, such as auth/aws/, of the auth mounts that have one of the types.
func MountsOfType(mounts map[string]*api.AuthMount, types ...string) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		if slices.Contains(types, mounts[path].Type) {
			paths = append(paths, "auth/"+path)
		}
	}
	return paths
}
