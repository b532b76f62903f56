package bootstrap

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func TestBeRenewedInTime(t *testing.T) {
	for name, c := range map[string]struct {
		mutate func(*tokenFields)
		want   string
	}{
		"fresh":          {func(*tokenFields) {}, ""},
		"just in time":   {func(t *tokenFields) { t.ttl = 8 * time.Hour }, ""},
		"never renewed":  {func(t *tokenFields) { t.ttl = 8*time.Hour - time.Second }, "expires in 7h59m59s, want at least 8h0m0s, a third of its period of 24h0m0s; it was created at"},
		"renewal failed": {func(t *tokenFields) { t.ttl, t.renewed = time.Minute, time.Unix(1_800_000_000, 0).UTC() }, "was last renewed at 2027-01-15T08:00:00Z"},
		"dead":           {func(t *tokenFields) { t.ttl = 0 }, "expires in 0s"},
		"not periodic":   {func(t *tokenFields) { t.period = 0 }, "has no period"},
	} {
		token := goodToken()
		c.mutate(&token)
		testutil.WantError(t, name, matchResult(token, beRenewedInTime()), c.want)
	}
}

func TestIssueOnlyProvisionerTokens(t *testing.T) {
	answer := func() map[string]any {
		return map[string]any{"orphan": true, "renewable": true, "token_no_default_policy": true, "allowed_policies": []any{"provisioner"},
			"allowed_policies_glob": []any{}, "token_period": json.Number("86400"), "token_explicit_max_ttl": json.Number("0")}
	}
	for name, c := range map[string]struct {
		field string
		value any
		want  string
	}{
		"valid":         {"name", "provisioner", ""},
		"children":      {"orphan", false, "orphan=false"},
		"no period":     {"token_period", json.Number("0"), "has no token_period"},
		"not renewable": {"renewable", false, "renewable=false"},
		"capped":        {"token_explicit_max_ttl", json.Number("3600"), "token_explicit_max_ttl 1h0m0s"},
		"admin too":     {"allowed_policies", []any{"provisioner", "admin"}, "allows policies [provisioner admin]"},
		"any policy":    {"allowed_policies", []any{}, "allows policies []"},
		"by a glob":     {"allowed_policies_glob", []any{"*"}, "policy globs [*]"},
		"default too":   {"token_no_default_policy", false, "token_no_default_policy=false"},
	} {
		data := answer()
		data[c.field] = c.value
		role, err := parseRole(data)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		testutil.WantError(t, name, matchResult(role, issueOnlyProvisionerTokens("provisioner")), c.want)
	}
	if _, err := parseRole(map[string]any{"token_period": "a day"}); err == nil {
		t.Error("a non-numeric period is accepted")
	}
}

func TestAllowTokenCreation(t *testing.T) {
	testutil.WantError(t, "may", matchResult([]string{"create", "update"}, allowTokenCreation("auth/token/create/provisioner")), "")
	testutil.WantError(t, "denied", matchResult([]string{"deny"}, allowTokenCreation("auth/token/create/provisioner")), "capabilities [deny] on auth/token/create/provisioner, want update")
	testutil.WantError(t, "read-only", matchResult([]string{"read"}, allowTokenCreation("auth/token/create/provisioner")), "want update")
}

func TestHaveOnlyNewestEnabled(t *testing.T) {
	v := func(name string, state custody.State) custody.Version {
		return custody.Version{Name: name, State: state}
	}
	for name, c := range map[string]struct {
		versions []custody.Version
		want     string
	}{
		"one":           {[]custody.Version{v("1", custody.Enabled)}, ""},
		"replaced":      {[]custody.Version{v("2", custody.Enabled), v("1", custody.Disabled)}, ""},
		"none":          {nil, "has no version of secret vault-provisioner-token"},
		"old readable":  {[]custody.Version{v("3", custody.Enabled), v("2", custody.Enabled), v("1", custody.Disabled)}, "versions 2 of secret vault-provisioner-token are enabled in addition to version 3"},
		"new disabled":  {[]custody.Version{v("2", custody.Disabled), v("1", custody.Enabled)}, "version 2 of secret vault-provisioner-token, the newest, is disabled"},
		"new destroyed": {[]custody.Version{v("2", custody.Destroyed)}, "is destroyed, want it enabled"},
	} {
		testutil.WantError(t, name, matchResult(c.versions, haveOnlyNewestEnabled("vault-provisioner-token")), c.want)
	}
}

// versionLists is a key store that returns the next list of versions on each call.
type versionLists struct {
	custody.Store
	lists [][]custody.Version
}

func (v *versionLists) Versions(context.Context, string) ([]custody.Version, error) {
	first := v.lists[0]
	if len(v.lists) > 1 {
		v.lists = v.lists[1:]
	}
	return first, nil
}

func TestRotationInProgressIsAwaited(t *testing.T) {
	two := []custody.Version{{Name: "2", State: custody.Enabled}, {Name: "1", State: custody.Enabled}}
	one := []custody.Version{{Name: "2", State: custody.Enabled}, {Name: "1", State: custody.Disabled}}
	synctest.Test(t, func(t *testing.T) {
		result := func(lists ...[]custody.Version) error {
			return assertionResult(func(g Gomega) {
				expectRotationCompletes(t.Context(), g, &conformance.Case{Target: &target.Target{Custody: &versionLists{lists: lists}}}, "x")
			})
		}
		testutil.WantError(t, "a rotation in progress", result(two, two, one), "")
		testutil.WantError(t, "two versions stay enabled", result(two), "enabled in addition to version 2")
	})
}
