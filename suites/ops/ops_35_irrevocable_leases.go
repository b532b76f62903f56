package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var revocationFailed = conformance.Cause{ID: "irrevocable-leases", Legacy: true}

var ops35 = conformance.Check{
	ID: "OPS-35", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "Vault has no irrevocable leases",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault has no irrevocable leases",
	Source:    "Vault API documentation, /sys/leases/count",
	Observe:   "reads sys/leases/count?type=irrevocable, which counts the expired leases that Vault has given up revoking; looks up a sample of 500 leases of secrets engines for those that it still retries",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault could not revoke expired leases",
		Impact:  "Their credentials may still be valid in the database or cloud account, and the leases accumulate in Vault's storage.",
		Fix: "Read the errors, fix the connection of the secrets engine, and revoke each reported lease by its ID. Do " +
			"not revoke by prefix, which also revokes the valid credentials of that mount.",
		Example: `vault read -format=json sys/leases type=irrevocable
vault lease revoke -sync LEASE_ID
`,
	},
}

var _ = conformance.Assert(ops35, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	var counts map[string]int64
	err := walk.Read(ctx, r, func(c *api.Client) (err error) {
		counts, err = irrevocableLeases(ctx, c)
		return err
	})
	result := evaluateIrrevocableLeases(counts)
	if errors.Is(err, errNoLeaseCount) {
		r.PassesAs("no revocation of a lease is overdue")
		result.NotTested("cannot check for irrevocable leases: %v", err)
	} else {
		result.Unchecked("for irrevocable leases", err)
	}
	result.Unchecked("for failing revocations", walk.Read(ctx, r, func(c *api.Client) error { return findOverdueLeases(ctx, c, r.Rand, counts, &result) }))
	g.Expect(result).To(haveNoDefects(r))
	return nil
})

var revocationOverdue = conformance.Cause{ID: "overdue-leases"}

// Vault revokes a lease when it expires. A short delay may be a backlog or a single failed attempt.
const revocationLate, revocationStuck = 10 * time.Second, 2 * time.Minute

// findOverdueLeases reports the expired leases that Vault does not count yet, except at mounts with irrevocable ones.
func findOverdueLeases(ctx context.Context, c *api.Client, random *rand.Rand, irrevocable map[string]int64, result *assess.Result) error {
	engines, err := c.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return fmt.Errorf("reading sys/mounts: %w", err)
	}
	mounts := slices.DeleteFunc(slices.Sorted(maps.Keys(engines)), func(mount string) bool {
		return irrevocable[mount] > 0 || slices.Contains([]string{"cubbyhole", "identity", "kv", "pki", "system", "transit"}, engines[mount].Type)
	})
	paths, listed, err := walk.Leases(ctx, c, random, mounts...)
	if err != nil || len(mounts) == 0 {
		return err
	}
	var ids []string
	for _, path := range paths {
		ids = append(ids, path.IDs...)
	}
	leases, coverage, err := walk.LookupLeases(ctx, c, random, "leases", ids, walk.MaxLeases)
	result.Coverage = append(result.Coverage, listed, coverage)
	for _, mount := range mounts {
		count, longest := 0, time.Duration(0)
		for _, lease := range leases {
			if strings.HasPrefix(lease.ID, mount) && -lease.TTL >= revocationLate {
				count, longest = count+1, max(longest, -lease.TTL)
			}
		}
		if count > 0 {
			result.FailIf(revocationOverdue.Of(mount), longest >= revocationStuck, `Vault has not revoked %d leases at %s that expired up to %s ago, so their credentials may still be valid; search its log for "failed to revoke lease"`, count, mount, longest)
		}
	}
	return err
}

var errNoLeaseCount = errors.New("this Vault does not have sys/leases/count")

// irrevocableLeases counts them by the path of their mount, or by its accessor if the path cannot be read.
func irrevocableLeases(ctx context.Context, c *api.Client) (map[string]int64, error) {
	response, err := c.Logical().ReadWithDataWithContext(ctx, "sys/leases/count", map[string][]string{"type": {"irrevocable"}, "include_child_namespaces": {"true"}})
	if err != nil {
		return nil, fmt.Errorf("reading sys/leases/count: %w", err)
	}
	if response == nil || response.Data["lease_count"] == nil {
		return nil, errNoLeaseCount
	}
	byAccessor := walk.Fields(response.Data).Object("counts")
	if len(byAccessor) == 0 {
		return nil, nil
	}
	paths := map[string]string{}
	engines, _ := c.Sys().ListMountsWithContext(ctx)
	for path, mount := range engines {
		paths[mount.Accessor] = path
	}
	methods, _ := c.Sys().ListAuthWithContext(ctx)
	for path, mount := range methods {
		paths[mount.Accessor] = "auth/" + path
	}
	counts := map[string]int64{}
	for accessor := range byAccessor {
		counts[cmp.Or(paths[accessor], accessor)] = byAccessor.Number(accessor)
	}
	return counts, nil
}

func evaluateIrrevocableLeases(counts map[string]int64) (result assess.Result) {
	const named = 10
	var total int64
	var mounts []string
	var causes conformance.Causes
	for _, mount := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }) {
		total += counts[mount]
		causes = append(causes, revocationFailed.Of(mount))
		mounts = append(mounts, fmt.Sprintf("%d at %s", counts[mount], mount))
	}
	if len(mounts) > named {
		mounts = append(mounts[:named], fmt.Sprintf("others at %d more mounts", len(mounts)-named))
	}
	if total > 0 {
		result.FailAll(causes, "Vault has %d irrevocable leases (%s), whose credentials may still be valid; `vault read sys/leases type=irrevocable` shows why their revocation failed", total, strings.Join(mounts, ", "))
	}
	return result
}
