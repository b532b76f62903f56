package expiry

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/suites/internal/assess"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// Reader evaluates one Vault at one point in time.
type Reader struct {
	Client *api.Client
	// Rand selects the sample of a large collection.
	Rand *rand.Rand
	Now  time.Time
}

// fields is the data of a Vault response. A missing field has its zero value.
type fields map[string]any

func (f fields) text(name string) string { s, _ := f[name].(string); return s }

func (f fields) number(name string) int64 {
	n, _ := f[name].(json.Number)
	i, _ := n.Int64()
	return i
}

func (f fields) date(name string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, f.text(name))
	return at
}

func (f fields) object(name string) fields { m, _ := f[name].(map[string]any); return m }

func (f fields) texts(name string) []string { return walk.Strings(f[name]) }

// read returns no fields for a path that does not exist.
func (r Reader) read(ctx context.Context, path string) (fields, error) {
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
