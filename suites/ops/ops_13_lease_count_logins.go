package ops

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// sampled is how many tokens of a login path are looked up.
	sampled = 40
	// longLogin is the TTL above which tokens accumulate.
	longLogin = 7 * 24 * time.Hour
)

// logins are the tokens that were created at one path, such as auth/kubernetes/login.
type logins struct {
	at     string
	tokens int
	// lookedUp is how many of them were looked up, beyond how many of those have a TTL above longLogin, and longest is
	// the longest TTL.
	lookedUp, beyond int
	longest          time.Duration
}

// long estimates how many of all tokens have a TTL above longLogin.
func (l logins) long() int {
	if l.lookedUp == 0 {
		return 0
	}
	return l.tokens * l.beyond / l.lookedUp
}

// tokensByLogin samples the TTLs at each login path that has enough tokens to matter.
func tokensByLogin(ctx context.Context, c *api.Client, random *rand.Rand, cover func(report.Coverage)) ([]logins, error) {
	paths, coverage, err := walk.Leases(ctx, c, random, "auth/")
	if err != nil {
		return nil, err
	}
	cover(coverage)
	var all []logins
	for _, path := range paths {
		if len(path.IDs) <= maxLongTokens {
			continue
		}
		leases, coverage, err := walk.LookupLeases(ctx, c, random, "leases of "+path.Path, path.IDs, sampled)
		if err != nil {
			return nil, err
		}
		cover(coverage)
		one := logins{at: path.Path, tokens: len(path.IDs), lookedUp: len(leases)}
		for _, lease := range leases {
			lifetime := leaseTTL(lease)
			one.longest = max(one.longest, lifetime)
			if lifetime > longLogin {
				one.beyond++
			}
		}
		all = append(all, one)
	}
	return all, nil
}

// leaseTTL is the TTL with which a lease was issued or last renewed. It is 0 for a lease that never expires.
func leaseTTL(lease walk.Lease) time.Duration {
	switch {
	case lease.Expires.IsZero():
		return 0
	case lease.Renewed.After(lease.Issued):
		return lease.Expires.Sub(lease.Renewed)
	}
	return lease.Expires.Sub(lease.Issued)
}
