package expiry

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const leaseLookup = "sys/leases/lookup"

// MaxTokenTTL reads the effective max TTL of the token auth method.
func (r Reader) MaxTokenTTL(ctx context.Context) (time.Duration, error) {
	tune, err := r.read(ctx, "sys/mounts/auth/token/tune")
	return tune.Seconds("max_lease_ttl"), err
}

// UnsampledTokens finds the tokens without a login that a sample missed. Vault lists leases by the path that created
// them, so a few such tokens stand out among any number of logins. A lease has no display name or policies.
func (r Reader) UnsampledTokens(ctx context.Context, sampled []walk.Token) ([]walk.Token, error) {
	var leases []string
	for _, path := range []string{createPath + "/", createPath + "-orphan/"} {
		keys, err := walk.Keys(ctx, r.Client, leaseLookup+"/"+path)
		if err != nil {
			return nil, err
		}
		if len(keys) > walk.MaxLeases {
			continue // a second sample would add little to the first
		}
		for _, key := range keys {
			if !strings.HasSuffix(key, "/") {
				leases = append(leases, path+key)
			}
		}
	}
	tokens, _, err := walk.Sample(ctx, r.Rand, "token leases", leases, len(leases), r.tokenOfLease)
	return slices.DeleteFunc(tokens, func(t walk.Token) bool {
		return t.Expires.IsZero() || slices.ContainsFunc(sampled, func(s walk.Token) bool { return s.Expires.Equal(t.Expires) })
	}), err
}

func (r Reader) tokenOfLease(ctx context.Context, id string) (walk.Token, error) {
	secret, err := r.Client.Logical().WriteWithContext(ctx, leaseLookup, map[string]any{"lease_id": id})
	if target.HasStatus(err, http.StatusBadRequest) || err == nil && secret == nil {
		return walk.Token{}, nil // it expired after the list
	}
	if err != nil {
		return walk.Token{}, fmt.Errorf("looking up the lease of a token: %w", err)
	}
	lease := walk.Fields(secret.Data)
	t := walk.Token{
		Path: id[:strings.LastIndexByte(id, '/')], Renewable: lease["renewable"] == true,
		Created: lease.Date("issue_time"), Expires: lease.Date("expire_time"), LastRenewed: lease.Date("last_renewal"),
	}
	t.CreationTTL = t.Expires.Sub(t.Created).Round(time.Minute)
	return t, nil
}
