package bootstrap

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

func TestWorkAndLeaveNoRootToken(t *testing.T) {
	for name, c := range map[string]struct {
		mutate func(*breakGlassResult)
		want   string
	}{
		"valid":               {func(*breakGlassResult) {}, ""},
		"a kept root":         {func(c *breakGlassResult) { c.before, c.after = 1, 1 }, ""},
		"stored root removed": {func(c *breakGlassResult) { c.before = 1 }, ""},
		"no root token":       {func(c *breakGlassResult) { c.policies = []string{"default"} }, "has policies [default], want root"},
		"no permissions":      {func(c *breakGlassResult) { c.read = false }, "cannot list auth/token/accessors"},
		"still under way":     {func(c *breakGlassResult) { c.open = true }, "started=true"},
		"not revoked":         {func(c *breakGlassResult) { c.alive = true }, "returns 200 for the generated token after it was revoked, want 403"},
		"left in key store":   {func(c *breakGlassResult) { c.after = 1 }, "1 readable versions of the root token after sys/generate-root and had 0"},
		"nothing was tried":   {func(c *breakGlassResult) { *c = breakGlassResult{} }, "want root"},
	} {
		seen := breakGlassResult{policies: []string{"root"}, read: true}
		c.mutate(&seen)
		testutil.WantError(t, name, matchResult(seen, workAndLeaveNoRootToken()), c.want)
	}
	testutil.WantError(t, "no token at all", breakGlassFailed(ceremony.ErrDenied), "Vault refused to start root token generation; want a root token")
	versions := []custody.Version{{State: custody.Enabled}, {State: custody.Disabled}, {State: custody.Destroyed}}
	if n := enabled(versions); n != 1 {
		t.Errorf("%d enabled versions, want 1", n)
	}
}

func TestUseFailsWithItsReason(t *testing.T) {
	var c breakGlassResult
	testutil.WantError(t, "a token that does not work", c.use(t.Context(), stubVault(t, 403, `{"errors":["permission denied"]}`)), "looking up the generated root token")
	if c.read || c.policies != nil {
		t.Errorf("got %+v, want an empty result", c)
	}
}
