package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var boot07 = conformance.Check{
	ID: "BOOT-07", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the initial root token is revoked",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	NotIn:     conformance.ProfileAny,
	Assertion: "the root token is revoked when bootstrap completes: Vault accepts no readable version of it in the key store",
	Source:    `Vault production hardening, "Avoid root tokens"`,
	Observe:   "reads the state of each version in the key store, and calls auth/token/lookup-self with each readable version and with the provisioner token as a control. BOOT-08 covers root tokens that are not readable in the key store",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "The initial root token is still valid",
		Impact:  "Anyone who reads it has unlimited access to Vault, with no expiry.",
		Fix: "Revoking the token also revokes the leases that it created. Make sure that administrators can log in " +
			"another way. Then revoke it with -mode=orphan, which keeps its child tokens, and disable its versions " +
			"in the key store.",
		Example: "vault token revoke -mode=orphan ROOT_TOKEN\n",
	},
}

var _ = conformance.Assert(boot07, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("looking up every readable version of the root token")
	client, done, err := r.Target.ActiveClient(ctx)
	conformance.Prepare(err)
	defer done()
	versions := conformance.Observe(rootVersions(ctx, r.Target, client))
	r.Measure("root_token_versions_total", float64(len(versions)))
	g.Expect(versions).To(beRevoked(r.Target.CustodyPrefix + "-" + target.RootTokenSecret))

	if !anyRefused(versions) { // Vault was not shown a token
		r.PassesAs("the key store has no readable root token")
		return nil
	}

	// If Vault rejects every token, a valid root token would appear to be revoked.
	r.By("looking up the provisioner token as a control")
	if _, err := provisionerFields(ctx, r.Target, client); err != nil {
		return r.Inconclusive("the root token is rejected, but Vault may be rejecting every token: %w", err)
	}
	return nil
})

// rootVersion is one version of the root token in the key store.
type rootVersion struct {
	version string
	state   custody.State
	// lookedUp is false if the version could not be read. alive means that Vault accepted the token.
	lookedUp, alive bool
	policies        []string
}

// versionReader reads one version of a secret. custody.Client implements it.
type versionReader interface {
	ReadVersion(ctx context.Context, id, version string) (custody.Secret, error)
}

// rootVersions tests every version of the root token in the key store. A missing secret is not an error.
func rootVersions(ctx context.Context, t *target.Target, client *api.Client) ([]rootVersion, error) {
	if t.Custody == nil {
		return nil, fmt.Errorf("%w: %s", target.ErrNoCustody, t.CustodyReason)
	}
	reader, ok := t.Custody.(versionReader)
	if !ok {
		return nil, fmt.Errorf("a key store of type %T cannot read a specific version of a secret", t.Custody)
	}
	name := t.CustodyPrefix + "-" + target.RootTokenSecret
	listed, err := t.Custody.Versions(ctx, name)
	if errors.Is(err, custody.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing the versions of %s in the key store: %w", name, err)
	}
	var versions []rootVersion
	for _, v := range listed {
		one := rootVersion{version: v.Name, state: v.State}
		if v.State == custody.Enabled {
			if err := one.try(ctx, reader, name, client); err != nil {
				return nil, err
			}
		}
		versions = append(versions, one)
	}
	return versions, nil
}

// try reads the version and looks up its token in Vault.
func (v *rootVersion) try(ctx context.Context, reader versionReader, name string, client *api.Client) error {
	secret, err := reader.ReadVersion(ctx, name, v.version)
	if err != nil {
		return fmt.Errorf("reading version %s of %s from the key store: %w", v.version, name, err)
	}
	defer secret.Payload.Wipe()
	fields, err := lookupSelf(ctx, client, secret.Payload)
	if err != nil && !errors.Is(err, errTokenRefused) {
		return fmt.Errorf("looking up the token in version %s of %s: %w", v.version, name, err)
	}
	v.lookedUp, v.alive, v.policies = true, err == nil, walk.Strings(fields["policies"])
	return nil
}

func anyRefused(versions []rootVersion) bool {
	return slices.ContainsFunc(versions, func(v rootVersion) bool { return v.lookedUp && !v.alive })
}

// beRevoked verifies that Vault accepts no version of the root token. Disabled and destroyed versions cannot be
// tested; BOOT-08 detects their tokens if they are still valid.
func beRevoked(secret string) OmegaMatcher {
	return conformance.Matcher(func(versions []rootVersion) error {
		for _, v := range versions {
			switch {
			case v.alive:
				return fmt.Errorf("auth/token/lookup-self returns 200 for the token in version %s of secret %s, with policies %v; want 403: the root token was not revoked when bootstrap completed (production hardening, \"Avoid root tokens\")",
					v.version, secret, v.policies)
			case v.state == custody.Enabled && !v.lookedUp:
				return fmt.Errorf("version %s of secret %s is enabled but was not tested against Vault", v.version, secret)
			}
		}
		return nil
	})
}

// errTokenRefused means that the token is invalid or is not allowed to look itself up.
var errTokenRefused = errors.New("auth/token/lookup-self returns 403")

func lookupSelf(ctx context.Context, client *api.Client, token []byte) (map[string]any, error) {
	client.SetToken(strings.TrimSpace(string(token)))
	defer client.ClearToken()
	secret, err := client.Auth().Token().LookupSelfWithContext(ctx)
	switch {
	case vaultclient.Forbidden(err):
		return nil, errTokenRefused
	case err != nil:
		return nil, fmt.Errorf("requesting auth/token/lookup-self: %w", err)
	case secret == nil || secret.Data == nil:
		return nil, errors.New("auth/token/lookup-self returned an empty response")
	}
	return secret.Data, nil
}

// provisionerFields looks up the provisioner token from the key store in Vault.
func provisionerFields(ctx context.Context, t *target.Target, client *api.Client) (map[string]any, error) {
	token, err := t.Secret(ctx, target.ProvisionerTokenSecret)
	if err != nil {
		return nil, err
	}
	defer clear(token)
	fields, err := lookupSelf(ctx, client, token)
	if err != nil {
		return nil, fmt.Errorf("the token in secret %s-%s: %w", t.CustodyPrefix, target.ProvisionerTokenSecret, err)
	}
	return fields, nil
}
