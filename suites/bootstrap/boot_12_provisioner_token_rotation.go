package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"
	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// rotationTimeout is how long two versions of the token may be readable: the
// new one is read back and looked up before the old one is disabled.
const rotationTimeout = 15 * time.Second

var boot12 = conformance.Check{
	ID: "BOOT-12", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the provisioner token is renewed and rotated in time",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the provisioner token's TTL never falls below a third of its period, and the token is rotated in the key store without a root token, with the old version disabled",
	Source:    "hashicorp/vault#2134 (max_lease_ttl caps tokens that are not periodic)",
	Observe: "reads the TTL, period and last renewal of the token in the key store, the token role used for rotation and the token's capabilities on it, and the number of readable versions. " +
		"Renewal and rotation over many periods take too long for a check; the sidecar's own soak test covers them with a one-minute period",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The provisioner token is about to expire",
		Impact:  "Terraform and the checks lose access to Vault when it expires.",
		Fix:     "Check the sidecar log to find out why the token was not renewed.",
	},
}

var _ = conformance.Assert(boot12, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("looking up the provisioner token")
	client, done, err := r.Target.ActiveClient(ctx)
	conformance.Prepare(err)
	defer done()
	token, err := provisionerToken(ctx, r.Target, client)
	g.Expect(errors.Is(err, errTokenRefused)).To(BeFalse(), conformance.Because("%w, want it renewed before it expires (hashicorp/vault#2134)", err))
	conformance.Prepare(err)
	r.Measure("ttl_s", token.ttl.Seconds())
	r.Measure("period_s", token.period.Seconds())
	r.Measure("age_s", time.Since(token.created).Round(time.Second).Seconds())
	g.Expect(token).To(beRenewedInTime())

	r.By("verifying that the token can be rotated without a root token")
	rolePath, createPath := "auth/token/roles/"+token.name(), "auth/token/create/"+token.name()
	role, err := readPrivileged(ctx, r.Target, rolePath)
	g.Expect(errors.Is(err, errNothing)).To(BeFalse(),
		conformance.Because("%s does not exist: without it the provisioner token cannot be rotated after the root token is revoked", rolePath))
	conformance.Prepare(err)
	g.Expect(parseRole(role)).To(issueOnlyProvisionerTokens(token.name()))
	g.Expect(provisionerCapabilities(ctx, r.Target, client, createPath)).To(allowTokenCreation(createPath))

	r.By("listing the versions of the token in the key store")
	expectRotationCompletes(ctx, g, r, r.Target.CustodyPrefix+"-"+target.ProvisionerTokenSecret)
	return nil
})

// beRenewedInTime verifies the token's remaining TTL. The sidecar renews the token after a third of its period, so the
// renewal may be late by another third.
func beRenewedInTime() OmegaMatcher {
	return conformance.Matcher(func(t tokenFields) error {
		if t.period <= 0 {
			return errors.New("the provisioner token has no period, so it cannot be renewed beyond max_lease_ttl (hashicorp/vault#2134)")
		}
		if t.ttl >= t.period/3 {
			return nil
		}
		last := "was never renewed"
		if !t.renewed.IsZero() {
			last = "was last renewed at " + t.renewed.Format(time.RFC3339)
		}
		return fmt.Errorf("the provisioner token expires in %s, want at least %s, a third of its period of %s; it was created at %s and %s (hashicorp/vault#2134)",
			t.ttl, t.period/3, t.period, t.created.Format(time.RFC3339), last)
	})
}

func provisionerCapabilities(ctx context.Context, t *target.Target, client *api.Client, path string) ([]string, error) {
	token, err := t.Secret(ctx, target.ProvisionerTokenSecret)
	if err != nil {
		return nil, err
	}
	defer clear(token)
	client.SetToken(strings.TrimSpace(string(token)))
	defer client.ClearToken()
	have, err := client.Sys().CapabilitiesSelfWithContext(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("reading the capabilities of the provisioner token on %s: %w", path, err)
	}
	return have, nil
}

// allowTokenCreation verifies that the provisioner token is allowed to call createPath.
func allowTokenCreation(createPath string) OmegaMatcher {
	return conformance.Matcher(func(capabilities []string) error {
		if slices.Contains(capabilities, "update") || slices.Contains(capabilities, "root") {
			return nil
		}
		return fmt.Errorf("the provisioner token has capabilities %v on %s, want update: it cannot create its own replacement", capabilities, createPath)
	})
}

// tokenRole describes the tokens that a role creates.
type tokenRole struct {
	orphan, renewable, noDefault bool
	policies, globs              []string
	period, explicitMax          time.Duration
}

// parseRole parses a response from auth/token/roles/<name>.
func parseRole(data map[string]any) (tokenRole, error) {
	role := tokenRole{policies: walk.Strings(data["allowed_policies"]), globs: walk.Strings(data["allowed_policies_glob"])}
	role.orphan, _ = data["orphan"].(bool)
	role.renewable, _ = data["renewable"].(bool)
	role.noDefault, _ = data["token_no_default_policy"].(bool)
	for name, into := range map[string]*time.Duration{"token_period": &role.period, "token_explicit_max_ttl": &role.explicitMax} {
		var err error
		if *into, err = parseutil.ParseDurationSecond(data[name]); err != nil {
			return tokenRole{}, fmt.Errorf("reading %s of the token role: %w", name, err)
		}
	}
	return role, nil
}

// issueOnlyProvisionerTokens verifies that the role creates provisioner tokens and nothing more privileged.
func issueOnlyProvisionerTokens(name string) OmegaMatcher {
	rolePath := "auth/token/roles/" + name
	return conformance.Matcher(func(role tokenRole) error {
		switch {
		case !role.orphan:
			return fmt.Errorf("%s has orphan=false, want true: a replacement would be revoked with the token that created it", rolePath)
		case role.period <= 0:
			return fmt.Errorf("%s has no token_period, want one: a replacement would expire at max_lease_ttl (hashicorp/vault#2134)", rolePath)
		case !role.renewable:
			return fmt.Errorf("%s has renewable=false, want true", rolePath)
		case role.explicitMax > 0:
			return fmt.Errorf("%s has token_explicit_max_ttl %s, want none", rolePath, role.explicitMax)
		case !slices.Equal(role.policies, []string{name}) || len(role.globs) > 0:
			return fmt.Errorf("%s allows policies %v and policy globs %v, want only [%s]: it could issue tokens with more permissions than the provisioner has", rolePath, role.policies, role.globs, name)
		case !role.noDefault:
			return fmt.Errorf("%s has token_no_default_policy=false, want true", rolePath)
		}
		return nil
	})
}

// expectRotationCompletes asserts that only the newest version is enabled, once any rotation in progress has ended.
func expectRotationCompletes(ctx context.Context, g Gomega, r *conformance.Case, name string) {
	g.Eventually(func() ([]custody.Version, error) {
		ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
		defer cancel()
		versions, err := r.Target.Custody.Versions(ctx, name)
		if err != nil {
			return nil, conformance.Violation(r.Inconclusive("listing the versions of %s in the key store: %w", name, err))
		}
		r.Measure("versions_total", float64(len(versions)))
		return versions, nil
	}).Within(rotationTimeout).ProbeEvery(time.Second).Should(haveOnlyNewestEnabled(name))
}

// haveOnlyNewestEnabled verifies that only the newest version is readable. versions is sorted newest first.
func haveOnlyNewestEnabled(name string) OmegaMatcher {
	return conformance.Matcher(func(versions []custody.Version) error {
		if len(versions) == 0 {
			return fmt.Errorf("the key store has no version of secret %s, want one", name)
		}
		if newest := versions[0]; newest.State != custody.Enabled {
			return fmt.Errorf("version %s of secret %s, the newest, is %s, want it enabled", newest.Name, name, newest.State)
		}
		var old []string
		for _, v := range versions[1:] {
			if v.State == custody.Enabled {
				old = append(old, v.Name)
			}
		}
		if len(old) > 0 {
			return fmt.Errorf("versions %s of secret %s are enabled in addition to version %s, want them disabled after rotation", strings.Join(old, ", "), name, versions[0].Name)
		}
		return nil
	})
}
