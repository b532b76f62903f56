package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// rotationTimeout is how long two versions of the token may be readable: the
// new one is read back and looked up before the old one is disabled.
const rotationTimeout = 15 * time.Second

var boot12 = conformance.Check{
	ID: "BOOT-12", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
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

var _ = conformance.It(boot12, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	client, done, err := activeClient(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	defer done()
	token, err := provisionerToken(ctx, r.Target, client)
	if errors.Is(err, errTokenRefused) {
		return fmt.Errorf("%w, want it renewed before it expires (hashicorp/vault#2134)", err)
	}
	if err != nil {
		return r.ObservationError(err)
	}
	r.Measure("ttl_s", token.ttl.Seconds())
	r.Measure("period_s", token.period.Seconds())
	r.Measure("age_s", time.Since(token.created).Round(time.Second).Seconds())
	if err := renewedInTime(token); err != nil {
		return err
	}
	if err := checkRotation(ctx, r, client); err != nil {
		return err
	}
	name := r.Target.CustodyPrefix + "-" + target.ProvisionerTokenSecret
	versions, err := settledVersions(ctx, r.Target.Custody, name)
	if err != nil {
		return r.ObservationError(err)
	}
	r.Measure("versions_total", float64(len(versions)))
	return onlyNewestEnabled(name, versions)
})

// renewedInTime verifies the token's remaining TTL. The sidecar renews the token after a third of its period, so the
// renewal may be late by another third.
func renewedInTime(t tokenFields) error {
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
}

// checkRotation verifies that the token can be rotated without a root token.
func checkRotation(ctx context.Context, r *conformance.Case, client *api.Client) error {
	data, err := readPrivileged(ctx, r.Target, rolePath)
	switch {
	case errors.Is(err, errNothing):
		return fmt.Errorf("%s does not exist: without it the provisioner token cannot be rotated after the root token is revoked", rolePath)
	case err != nil:
		return r.ObservationError(err)
	}
	role, err := parseRole(data)
	if err != nil {
		return r.ObservationError(err)
	}
	if err := checkTokenRole(role); err != nil {
		return err
	}
	have, err := provisionerCapabilities(ctx, r.Target, client, createPath)
	if err != nil {
		return r.ObservationError(err)
	}
	return mayReplace(have)
}

// createPath creates a token from the role.
const createPath = "auth/token/create/" + provisionerName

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

// mayReplace verifies that the provisioner token is allowed to call createPath.
func mayReplace(capabilities []string) error {
	if slices.Contains(capabilities, "update") || slices.Contains(capabilities, "root") {
		return nil
	}
	return fmt.Errorf("the provisioner token has capabilities %v on %s, want update: it cannot create its own replacement", capabilities, createPath)
}

// tokenRole describes the tokens that a role creates.
type tokenRole struct {
	orphan, renewable, noDefault bool
	policies, globs              []string
	period, explicitMax          time.Duration
}

// parseRole parses a response from auth/token/roles/<name>.
func parseRole(data map[string]any) (tokenRole, error) {
	role := tokenRole{policies: texts(data["allowed_policies"]), globs: texts(data["allowed_policies_glob"])}
	role.orphan, _ = data["orphan"].(bool)
	role.renewable, _ = data["renewable"].(bool)
	role.noDefault, _ = data["token_no_default_policy"].(bool)
	for name, into := range map[string]*time.Duration{"token_period": &role.period, "token_explicit_max_ttl": &role.explicitMax} {
		var err error
		if *into, err = seconds(data[name]); err != nil {
			return tokenRole{}, fmt.Errorf("reading %s of %s: %w", name, rolePath, err)
		}
	}
	return role, nil
}

// checkTokenRole verifies that the role creates provisioner tokens and nothing more privileged.
func checkTokenRole(role tokenRole) error {
	switch {
	case !role.orphan:
		return fmt.Errorf("%s has orphan=false, want true: a replacement would be revoked with the token that created it", rolePath)
	case role.period <= 0:
		return fmt.Errorf("%s has no token_period, want one: a replacement would expire at max_lease_ttl (hashicorp/vault#2134)", rolePath)
	case !role.renewable:
		return fmt.Errorf("%s has renewable=false, want true", rolePath)
	case role.explicitMax > 0:
		return fmt.Errorf("%s has token_explicit_max_ttl %s, want none", rolePath, role.explicitMax)
	case !slices.Equal(role.policies, []string{provisionerName}) || len(role.globs) > 0:
		return fmt.Errorf("%s allows policies %v and policy globs %v, want only [%s]: it could issue tokens with more permissions than the provisioner has", rolePath, role.policies, role.globs, provisionerName)
	case !role.noDefault:
		return fmt.Errorf("%s has token_no_default_policy=false, want true", rolePath)
	}
	return nil
}

// settledVersions lists the versions of the token, newest first, after waiting for any rotation in progress.
func settledVersions(ctx context.Context, store custody.Store, name string) ([]custody.Version, error) {
	var versions []custody.Version
	err := wait.PollUntilContextTimeout(ctx, time.Second, rotationTimeout, true, func(ctx context.Context) (bool, error) {
		listed, err := store.Versions(ctx, name)
		if err != nil {
			return false, fmt.Errorf("listing the versions of %s in the key store: %w", name, err)
		}
		versions = listed
		return onlyNewestEnabled(name, versions) == nil, nil
	})
	if wait.Interrupted(err) && ctx.Err() == nil && !errors.Is(err, custody.ErrUnavailable) {
		return versions, nil // the caller evaluates the last list
	}
	return versions, err
}

// onlyNewestEnabled verifies that only the newest version is readable. versions is sorted newest first.
func onlyNewestEnabled(name string, versions []custody.Version) error {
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
}
