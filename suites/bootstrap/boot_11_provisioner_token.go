package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"
	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var boot11 = conformance.Check{
	ID: "BOOT-11", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the provisioner token is renewable and has one policy",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the provisioner token is a periodic, renewable orphan token with only the provisioner policy, and outlives the initial root token",
	Source:    "terraform-provider-vault#722, #922; hashicorp/vault#1526",
	Observe:   "calls auth/token/lookup-self with the token in the key store, once Vault no longer accepts any stored root token",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The provisioner token is misconfigured",
		Impact:  "Terraform stops working when its token expires, or has more permissions than it needs.",
		Fix:     "Replace it with a periodic orphan token that has only the provisioner policy.",
	},
}

var _ = conformance.Assert(boot11, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("looking up the provisioner token")
	client, done, err := r.Target.ActiveClient(ctx)
	conformance.Prepare(err)
	defer done()
	token, err := provisionerToken(ctx, r.Target, client)
	g.Expect(errors.Is(err, errTokenRefused)).To(BeFalse(), conformance.Because("%w, want a valid token (terraform-provider-vault#722)", err))
	conformance.Prepare(err)
	r.Measure("period_s", token.period.Seconds())
	g.Expect(token).To(beFitForProvisioning())

	// Checked last, so that the failures above are still reported if the root token was kept.
	r.By("verifying that the initial root token is revoked")
	for _, v := range conformance.Observe(rootVersions(ctx, r.Target, client)) {
		g.Expect(v.alive).To(BeFalse(),
			r.Inconclusive("the root token in version %s of secret %s-%s was not revoked, so the provisioner token cannot be shown to outlive it", v.version, r.Target.CustodyPrefix, target.RootTokenSecret))
	}
	return nil
})

// tokenFields is the result of a token lookup.
type tokenFields struct {
	kind              string // service or batch
	orphan, renewable bool
	policies          []string
	role              string
	ttl, period       time.Duration
	explicitMax       time.Duration // maximum lifetime regardless of renewals; 0 means none
	numUses           time.Duration // a count, stored as seconds; 0 means unlimited
	created, renewed  time.Time     // renewed is zero if the token was never renewed
}

// name returns the expected name of the token's only policy, and of the token role that creates it.
func (t tokenFields) name() string {
	return policies.PrefixOf(t.policies, policies.Provisioner) + policies.Provisioner
}

// provisionerToken looks up the provisioner token from the key store. If a role created the token, its period may be
// recorded only on the role.
func provisionerToken(ctx context.Context, t *target.Target, client *api.Client) (tokenFields, error) {
	data, err := provisionerFields(ctx, t, client)
	if err != nil {
		return tokenFields{}, err
	}
	token, err := parseToken(data)
	if err != nil {
		return tokenFields{}, err
	}
	if token.period == 0 && token.role != "" {
		role, err := readPrivileged(ctx, t, "auth/token/roles/"+token.role)
		if err != nil {
			return tokenFields{}, err
		}
		if token.period, err = parseutil.ParseDurationSecond(role["token_period"]); err != nil {
			return tokenFields{}, fmt.Errorf("reading the period of the token role %s: %w", token.role, err)
		}
	}
	return token, nil
}

// parseToken parses a response from auth/token/lookup-self.
func parseToken(data map[string]any) (tokenFields, error) {
	token := tokenFields{policies: append(walk.Strings(data["policies"]), walk.Strings(data["identity_policies"])...)}
	token.kind, _ = data["type"].(string)
	token.orphan, _ = data["orphan"].(bool)
	token.renewable, _ = data["renewable"].(bool)
	token.role, _ = data["role"].(string)
	var created, renewed time.Duration
	for name, into := range map[string]*time.Duration{
		"ttl": &token.ttl, "period": &token.period, "explicit_max_ttl": &token.explicitMax, "num_uses": &token.numUses,
		"creation_time": &created, "last_renewal_time": &renewed,
	} {
		var err error
		if *into, err = parseutil.ParseDurationSecond(data[name]); err != nil {
			return tokenFields{}, fmt.Errorf("reading %s in the response of auth/token/lookup-self: %w", name, err)
		}
	}
	token.created = time.Unix(int64(created.Seconds()), 0).UTC()
	if renewed > 0 {
		token.renewed = time.Unix(int64(renewed.Seconds()), 0).UTC()
	}
	return token, nil
}

// beFitForProvisioning verifies the properties of the provisioner token.
func beFitForProvisioning() OmegaMatcher {
	return conformance.Matcher(func(t tokenFields) error {
		const name = "the provisioner token in the key store"
		others := slices.DeleteFunc(slices.Clone(t.policies), func(p string) bool { return p == t.name() || p == "default" })
		switch {
		case !t.orphan:
			return fmt.Errorf("%s has orphan=false, want true: it is revoked with its parent, the root token (terraform-provider-vault#722)", name)
		case t.kind != "service":
			return fmt.Errorf("%s is of type %q, want service: other types cannot be renewed", name, t.kind)
		case t.period <= 0:
			return fmt.Errorf("%s has no period, want one: it expires at the mount's max_lease_ttl (hashicorp/vault#1526)", name)
		case !t.renewable:
			return fmt.Errorf("%s has renewable=false, want true", name)
		case t.explicitMax > 0:
			return fmt.Errorf("%s has explicit_max_ttl %s, want none: it expires at that age regardless of renewals", name, t.explicitMax)
		case t.numUses > 0:
			return fmt.Errorf("%s has num_uses %d, want no limit", name, int(t.numUses.Seconds()))
		case !slices.Contains(t.policies, t.name()) || len(others) > 0:
			return fmt.Errorf("%s has policies %v, want only [%s] and optionally default", name, t.policies, t.name())
		}
		return nil
	})
}
