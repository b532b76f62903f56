package walk

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// maxLeasePaths limits the lists of [Leases]. Methods such as userpass and LDAP have one path for each user.
const maxLeasePaths = 500

const leaseLookup = "sys/leases/lookup"

// LeasePath is a path at which Vault issued leases, such as auth/kubernetes/login.
type LeasePath struct {
	Path string
	IDs  []string
}

// Leases lists the lease IDs below prefixes, such as "auth/", by the path that issued them.
func Leases(ctx context.Context, c *api.Client, random *rand.Rand, prefixes ...string) ([]LeasePath, report.Coverage, error) {
	var paths []LeasePath
	coverage := report.Coverage{What: "lease paths"}
	for level := prefixes; len(level) > 0; {
		lists, listed, err := Sample(ctx, random, coverage.What, level, maxLeasePaths-coverage.Checked, func(ctx context.Context, folder string) (LeasePath, error) {
			keys, err := Keys(ctx, c, leaseLookup+"/"+folder)
			for i := range keys {
				keys[i] = folder + keys[i]
			}
			return LeasePath{strings.TrimSuffix(folder, "/"), keys}, err
		})
		if err != nil {
			return nil, coverage, err
		}
		coverage.Checked += listed.Checked
		coverage.Total += listed.Total
		level = nil
		for _, list := range lists {
			leases := LeasePath{Path: list.Path}
			for _, id := range list.IDs {
				if strings.HasSuffix(id, "/") {
					level = append(level, id)
				} else {
					leases.IDs = append(leases.IDs, id)
				}
			}
			if len(leases.IDs) > 0 {
				paths = append(paths, leases)
			}
		}
	}
	return paths, coverage, nil
}

// Lease is the result of sys/leases/lookup.
type Lease struct {
	// Expires is zero for a lease that never expires. Renewed is zero for one that was never renewed.
	Issued, Renewed, Expires time.Time
	ID                       string
	// TTL is by Vault's clock, and negative after the lease has expired.
	TTL time.Duration
}

// LookupLeases looks up at most limit of the IDs, and returns the leases that still exist.
func LookupLeases(ctx context.Context, c *api.Client, random *rand.Rand, what string, ids []string, limit int) ([]Lease, report.Coverage, error) {
	leases, coverage, err := Sample(ctx, random, what, ids, limit, func(ctx context.Context, id string) (Lease, error) {
		secret, err := c.Logical().WriteWithContext(ctx, leaseLookup, map[string]any{"lease_id": id})
		switch {
		case vaultclient.HasStatus(err, http.StatusBadRequest), err == nil && secret == nil:
			return Lease{}, nil // it has expired or was revoked
		case err != nil:
			return Lease{}, fmt.Errorf("looking up one of the %s: %w", what, err)
		}
		data := Fields(secret.Data)
		return Lease{data.Date("issue_time"), data.Date("last_renewal"), data.Date("expire_time"), id, data.Seconds("ttl")}, nil
	})
	return slices.DeleteFunc(leases, func(l Lease) bool { return l.Issued.IsZero() }), coverage, err
}
