package expiry

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess/assesstest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const day = assess.Day

var now = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// token is a named, renewable orphan.
func token(age, left time.Duration, edits ...func(*walk.Token)) walk.Token {
	t := walk.Token{
		Accessor: "0123456789abcdef", DisplayName: "token-shop", Path: createPath, Policies: []string{"shop"}, Renewable: true, Orphan: true,
		Created: now.Add(-age), Expires: now.Add(left), CreationTTL: age + left,
	}
	for _, edit := range edits {
		edit(&t)
	}
	return t
}

func fixed(t *walk.Token)    { t.Renewable = false }
func periodic(t *walk.Token) { t.Period = t.CreationTTL }

func TestTokens(t *testing.T) {
	renewed := func(t *walk.Token) { t.LastRenewed = now.Add(-time.Hour) }
	for name, c := range map[string]struct {
		tokens []walk.Token
		want   string
	}{
		"not renewable":          {[]walk.Token{token(300*day, 20*day, fixed)}, `"token-shop" (accessor 012345…, created 2025-08-05, policies shop) expires on 2026-06-21 12:00 UTC (in 20 days), because it cannot be renewed`},
		"not renewable, distant": {[]walk.Token{token(day, 300*day, fixed)}, ""},
		"renewed up to the max":  {[]walk.Token{token(25*day, day, renewed)}, "2026-06-08 12:00 UTC (in 7 days), because it cannot be renewed beyond its max TTL of 32 days"},
		"new with default TTL":   {[]walk.Token{token(0, 32*day)}, ""},
		"periodic and renewed":   {[]walk.Token{token(300*day, day, periodic, renewed)}, ""},
		"periodic from a role":   {[]walk.Token{token(300*day, day, renewed, func(t *walk.Token) { t.Role = "shop" })}, ""},
		"known only as a lease":  {[]walk.Token{token(300*day, day, renewed, func(t *walk.Token) { t.Accessor, t.DisplayName = "", "" })}, ""},
		"periodic and forgotten": {[]walk.Token{token(28*day, 2*day, periodic)}, "is not being renewed"},
		"periodic and replaced":  {[]walk.Token{token(28*day, 2*day, periodic), token(day, 29*day, periodic)}, ""},
		"issued by a program":    {slices.Repeat([]walk.Token{token(day, day, fixed)}, maxManual+1), ""},
		"login":                  {[]walk.Token{token(30*day, day, func(t *walk.Token) { t.Path = "auth/kubernetes/login" })}, ""},
		"short-lived child":      {[]walk.Token{token(0, 20*time.Minute, fixed, func(t *walk.Token) { t.Orphan = false })}, ""},
		"vaultproof's own":       {[]walk.Token{token(0, time.Hour, fixed, func(t *walk.Token) { t.Policies = []string{"vaultproof-load-1"} })}, ""},
	} {
		t.Run(name, func(t *testing.T) { assesstest.Want(t, Tokens(c.tokens, sidecar.Status{}, 32*day, now), "", c.want) })
	}
}

func TestOwnToken(t *testing.T) {
	assesstest.Want(t, OwnToken(token(28*day, 4*day), sidecar.Status{}, 32*day, now), "", "the token of this run")
	assesstest.Want(t, OwnToken(token(0, time.Hour, fixed), sidecar.Status{}, 32*day, now), "", "")
	assesstest.Want(t, OwnToken(token(day, 2*day, periodic), sidecar.Status{}, 32*day, now), "", "")
}

func TestOnlyATokenThatIsBeingRenewedHasNoEndDate(t *testing.T) {
	status := sidecar.Status{TokenTTLSeconds: map[string]float64{"handover": 3600}}
	ofSidecar := func(t *walk.Token) { t.Policies = []string{"handover"} }
	renewed := func(ago time.Duration) func(*walk.Token) {
		return func(t *walk.Token) { t.LastRenewed = now.Add(-ago) }
	}
	for name, c := range map[string]struct {
		token   walk.Token
		renewed bool
	}{
		"the sidecar's, new":             {token(time.Minute, day, periodic, ofSidecar), true},
		"the sidecar's, renewed":         {token(90*day, 21*day, periodic, ofSidecar, renewed(9*day)), true},
		"the sidecar's, renewal stopped": {token(90*day, 14*day, periodic, ofSidecar, renewed(16*day)), false},
		"the sidecar's, never renewed":   {token(28*day, 2*day, periodic, ofSidecar), false},
		"a consumer's, renewed":          {token(90*day, 14*day, periodic, renewed(16*day)), true},
		"a consumer's, renewal stopped":  {token(90*day, 2*day, periodic, renewed(28*day)), false},
		"a consumer's, never renewed":    {token(time.Minute, day, periodic), false},
		"renewed, max TTL unknown":       {token(20*day, day, renewed(time.Hour), func(t *walk.Token) { t.Role = "shop" }), false},
	} {
		want := c.token.Expires
		if c.renewed {
			want = time.Time{}
		}
		for _, result := range []assess.Result{Tokens([]walk.Token{c.token}, status, 32*day, now), OwnToken(c.token, status, 32*day, now)} {
			if len(result.Rows) != 1 || !result.Rows[0].At.Equal(want) {
				t.Errorf("%s: got the rows %v, want one with the date %v", name, result.Rows, want)
			}
		}
	}
}

func TestSidecarTokens(t *testing.T) {
	status := sidecar.Status{Pod: "vault-0", TokenTTLSeconds: map[string]float64{"provisioner": 3600}}
	assesstest.Want(t, SidecarTokens(status, now), "", "")
	status.TokenTTLSeconds["snapshot"] = -7200
	assesstest.Want(t, SidecarTokens(status, now), "snapshot token expired on 2026-06-01 10:00 UTC", "")
}

func TestSecretIDUses(t *testing.T) {
	assesstest.Want(t, secretID("a", walk.Fields{"secret_id_num_uses": json.Number("5")}, 100, now), "", "5 of 100 logins left")
	assesstest.Want(t, secretID("a", walk.Fields{"secret_id_num_uses": json.Number("50")}, 100, now), "", "")
}

func TestLimits(t *testing.T) {
	assesstest.Want(t, encryptionKey(1, 3_000_000_000), "", "")
	assesstest.Want(t, encryptionKey(1, 4_000_000_000), "", "vault operator rotate")
	assesstest.Want(t, leaseQuota("global", 10, 100), "", "")
	assesstest.Want(t, leaseQuota("global", 85, 100), "", "85 of 100 leases")
	assesstest.Want(t, leaseQuota("global", 100, 100), "100 of 100 leases", "")
}
