package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// maxMachineTokenTTL limits the TTL of an application's token. Applications log in at every start, or more often.
	maxMachineTokenTTL = 7 * 24 * time.Hour
	// vaultDefaultTTL is Vault's built-in default and maximum TTL.
	vaultDefaultTTL = 768 * time.Hour
)

var ops14 = conformance.Check{
	ID: "OPS-14", Area: area, Level: conformance.Should, Concurrency: conformance.ReadOnly,
	Title:     "machine roles issue service tokens for at most a week",
	NotIn:     conformance.ProfileAudit | conformance.ProfileAny, // the TTL of other tokens is the owner's decision
	Assertion: "no machine auth role issues tokens with a TTL of more than a week",
	Source:    "external-secrets#376: a client that logged in on every cycle accumulated 32-day tokens until Vault stopped working",
	Observe:   "reads token_ttl, token_max_ttl, token_period and token_type of every role of the kubernetes, approle, jwt and azure auth methods, and default_lease_ttl and max_lease_ttl of the auth method and of Vault",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Auth roles issue long-lived tokens",
		Impact:  "A stolen token stays valid for weeks, and every login adds another long-lived token.",
		Fix: "A client that neither renews its token nor logs in again fails when the shorter TTL ends, and its " +
			"leases end with the token. Check the clients of these roles, and then reduce token_ttl.",
	},
}

var _ = conformance.Assert(ops14, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	walk.RootNamespaceOnly(ctx, r, "auth roles")
	r.By("reading Vault's default TTLs")
	defaultTTL, maxTTL := vaultDefaultTTL, vaultDefaultTTL
	settings, err := r.Target.ReadPrivileged(ctx, "sys/config/state/sanitized")
	if r.Unchecked("Vault's default TTLs", err); err == nil {
		defaultTTL = cmp.Or(walk.Fields(settings.Data).Seconds("default_lease_ttl"), defaultTTL)
		maxTTL = cmp.Or(walk.Fields(settings.Data).Seconds("max_lease_ttl"), maxTTL)
	}
	r.By("reading the machine auth roles")
	var roles []role
	var unknown []string
	err = walk.Read(ctx, r, func(c *api.Client) (err error) {
		roles, unknown, err = rolesOf(ctx, c, r.Rand, r.Cover, defaultTTL, maxTTL)
		return err
	})
	conformance.Prepare(err)
	r.Measure("roles_total", float64(len(roles)))
	if len(unknown) > 0 {
		r.Omit("the roles of %s", clients.List(unknown, ", "))
	}
	if len(roles) == 0 {
		return r.NotApplicable("Vault has no machine role of the auth methods %s", english.List(machineAuthMethods))
	}
	g.Expect(roles).To(issueShortLivedTokens())
	return nil
})

// role is a machine auth role.
type role struct {
	path string
	ttl  time.Duration // token TTL without renewal
}

// machineAuthMethods lists the machine auth methods that keep their roles under role/.
var machineAuthMethods = []string{"kubernetes", "approle", "jwt", "azure"}

// rolesOf reads the roles of the machine auth methods. The TTLs are Vault's global settings. unknown has the mounts
// of other methods that have roles.
func rolesOf(
	ctx context.Context, c *api.Client, random *rand.Rand, cover func(report.Coverage), defaultTTL, maxTTL time.Duration,
) (_ []role, unknown []string, _ error) {
	mounts, err := c.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("reading sys/auth: %w", err)
	}
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(mounts)), func(mount string) bool { return !slices.Contains(machineAuthMethods, mounts[mount].Type) })
	type key struct{ mount, path string }
	lists, coverage, err := walk.Sample(ctx, random, "auth mounts", paths, walk.MaxMounts, func(ctx context.Context, mount string) (keys []key, err error) {
		names, err := walk.Keys(ctx, c, "auth/"+mount+"role")
		for _, name := range names {
			keys = append(keys, key{mount, "auth/" + mount + "role/" + name})
		}
		return keys, err
	})
	if err != nil {
		return nil, nil, err
	}
	cover(coverage)
	roles, coverage, err := walk.Sample(ctx, random, "roles", slices.Concat(lists...), walk.MaxRoles, func(ctx context.Context, k key) (role, error) {
		one, err := c.Logical().ReadWithContext(ctx, k.path)
		if err != nil {
			return role{}, fmt.Errorf("reading %s: %w", k.path, err)
		}
		if one == nil || one.Data["role_type"] == "oidc" { // OIDC roles are for human users
			return role{}, nil
		}
		config := mounts[k.mount].Config
		byMount := cmp.Or(time.Duration(config.DefaultLeaseTTL)*time.Second, defaultTTL)
		longest := cmp.Or(time.Duration(config.MaxLeaseTTL)*time.Second, maxTTL)
		return role{k.path, min(initialTTL(one.Data, byMount), longest)}, nil
	})
	cover(coverage)
	unknown = walk.MountsOfType(mounts, "alicloud", "aws", "cert", "cf", "gcp", "oci")
	return slices.DeleteFunc(roles, func(r role) bool { return r.path == "" }), unknown, err
}

// initialTTL returns the TTL of a role's tokens without renewal. It is 0 for batch tokens, which Vault does not store.
func initialTTL(fields walk.Fields, defaultTTL time.Duration) time.Duration {
	if fields["token_type"] == "batch" {
		return 0
	}
	ttl := cmp.Or(fields.Seconds("token_period"), fields.Seconds("token_ttl"), defaultTTL)
	if maxTTL := fields.Seconds("token_max_ttl"); maxTTL > 0 {
		ttl = min(ttl, maxTTL)
	}
	return ttl
}

// issueShortLivedTokens matches roles whose TTL is at most maxMachineTokenTTL.
func issueShortLivedTokens() OmegaMatcher {
	return conformance.Matcher(func(roles []role) error {
		var long []string
		for _, one := range roles {
			if one.ttl > maxMachineTokenTTL {
				long = append(long, fmt.Sprintf("%s (%.0f days)", one.path, one.ttl.Hours()/24))
			}
		}
		if len(long) == 0 {
			return nil
		}
		const named = 5
		words := english.ListFirst(long, named)
		return fmt.Errorf("%d of %d machine auth roles issue tokens with a TTL of more than a week: %s; set token_ttl to about an hour, and lower Vault's default_lease_ttl to cover roles that set no TTL", len(long), len(roles), words)
	})
}
