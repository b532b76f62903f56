package ops

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// maxLeases is the count at which Vault itself warns (maxLeaseThreshold in vault/expiration.go).
	maxLeases = 256_000
	// maxLongTokens limits the tokens with a TTL above a week. People and long-lived services account for hundreds;
	// more indicates a client that logs in repeatedly.
	maxLongTokens = 10_000
	// countedWithin is how long a new active pod may take to report the count. It collects metrics every 10 s.
	countedWithin = 20 * time.Second
)

var (
	longLivedTokens = conformance.Cause{ID: "long-lived-tokens", Legacy: true}
	tooManyLeases   = conformance.Cause{ID: "too-many-leases", Legacy: true}
)

var ops13 = conformance.Check{
	ID: "OPS-13", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the number of leases and tokens is within limits",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "leases and tokens do not accumulate, because a new active pod must load all of them into memory",
	Source:    "external-secrets#376; hashicorp/vault#14531",
	Observe:   "reads vault.expire.num_leases from sys/metrics on the active pod; above 10000 leases, lists sys/leases/lookup by login path and samples the TTLs under each path; warns about PKI mounts that accumulate certificates, very many mounts or entities, and volumes with many files whose owner changes at each start",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Leases and tokens are accumulating",
		Impact:  "After a failover, the new active pod loads every lease in the background, which slows requests and can exhaust its memory.",
		Fix: "A client that neither renews its token nor logs in again fails when the shorter TTL ends, and its " +
			"leases end with the token. Find the role whose clients log in repeatedly, and give its tokens a short " +
			"TTL. Existing tokens keep their TTL, so the count falls only as they expire.",
		Example: "vault write auth/MOUNT/role/ROLE token_ttl=1h\n",
	},
}

var _ = conformance.Assert(ops13, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("counting the leases, and sampling the tokens if there are many")
	var leases float64
	var logins []logins
	err := walk.Read(ctx, r, func(c *api.Client) (err error) {
		leases, err = countLeases(ctx, r, c)
		if err != nil || leases <= maxLongTokens || leases > maxLeases {
			return err
		}
		logins, err = tokensByLogin(ctx, c, r.Rand, r.Cover)
		return err
	})
	conformance.Prepare(err)
	if leases > maxLongTokens {
		walk.RootNamespaceOnly(ctx, r, "the TTLs of tokens")
	}
	r.Measure("leases_total", leases)
	r.By("looking for other causes of a slow start")
	warnAboutSlowStart(ctx, r, leases)
	g.Expect(leases).To(beWithinLeaseLimits(logins))
	return nil
})

// countLeases returns the number of leases, including tokens. It waits for a newly active pod to count them.
func countLeases(ctx context.Context, r *conformance.Case, c *api.Client) (leases float64, err error) {
	read := func() (size.Counts, error) {
		ctx, cancel := context.WithTimeout(ctx, countedWithin)
		defer cancel()
		metrics, err := size.RecentGauges(ctx, c)
		return metrics, conformance.Violation(err)
	}
	includeLeaseCount := conformance.Matcher(func(metrics size.Counts) error {
		count, reported := metrics[report.Leases]
		if !reported {
			return errors.New("sys/metrics does not report the number of leases")
		}
		leases = float64(count)
		return nil
	})
	err = r.Intercept(ctx, func(g Gomega) {
		g.Eventually(read).Within(countedWithin).ProbeEvery(time.Second).Should(includeLeaseCount)
	})
	return leases, err
}

// beWithinLeaseLimits evaluates the number of leases that a new active pod must load.
func beWithinLeaseLimits(all []logins) OmegaMatcher {
	return conformance.Matcher(func(leases float64) error {
		var defects []error
		for _, l := range all {
			if long := l.long(); long > maxLongTokens {
				defects = append(defects, longLivedTokens.Of(l.at).Errorf("", "about %d tokens created at %s have a TTL of more than a week (up to %.0f days), expected at most %d: they accumulate until Vault runs out of memory; "+
					"find the client that logs in there repeatedly, make it reuse its token, and set its role's token_ttl to about an hour", long, l.at, l.longest.Hours()/24, maxLongTokens))
			}
		}
		if leases > maxLeases {
			defects = append(defects, tooManyLeases.Errorf("", "Vault has %.0f leases, expected at most %d: a new active pod loads all of them into memory; "+
				"find the client that logs in repeatedly (auth/*/login in the audit log), make it reuse its token, and set its role's token_ttl to about an hour", leases, maxLeases))
		}
		return errors.Join(defects...)
	})
}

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
