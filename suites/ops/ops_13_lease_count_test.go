package ops

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

func TestCheckLeaseCount(t *testing.T) {
	of := func(at string, tokens, beyond int) []logins {
		return []logins{{at: at, tokens: tokens, lookedUp: 40, beyond: beyond, longest: 768 * time.Hour}}
	}
	for name, c := range map[string]struct {
		leases float64
		logins []logins
		want   string
	}{
		"a busy Vault":                 {90_000, of("auth/kubernetes/login", 80_000, 1), ""},
		"tokens for a month":           {20_000, of("auth/kubernetes/login", 19_900, 40), "about 19900 tokens created at auth/kubernetes/login have a TTL of more than a week (up to 32 days)"},
		"too many leases":              {300_000, nil, "300000 leases"},
		"all expired during the check": {20_000, []logins{{at: "auth/token/create", tokens: 20_000}}, ""},
	} {
		if err := match(t, c.leases, beWithinLeaseLimits(c.logins)); c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// A controller logged in at each reconcile, and each token lived for 32 days.
func TestTokensByLogin(t *testing.T) {
	var keys strings.Builder
	for n := range maxLongTokens + 1 {
		fmt.Fprintf(&keys, `"h%d",`, n)
	}
	lists := map[string]string{
		"":                  `"kubernetes/", "token/"`,
		"kubernetes/":       `"login/"`,
		"kubernetes/login/": strings.TrimSuffix(keys.String(), ","),
		"token/":            `"create/"`,
		"token/create/":     `"h1", "h2"`,
	}
	const leaseLookup = "sys/leases/lookup"
	responses := map[string]string{leaseLookup: `{"data": {"issue_time": "2026-01-02T03:04:05.6Z", "expire_time": "2026-02-03T03:04:05.6Z", "last_renewal": null}}`}
	for folder, list := range lists {
		for _, path := range []string{folder, strings.TrimSuffix(folder, "/")} { // the client may strip the trailing slash
			responses[leaseLookup+"/auth/"+path] = `{"data": {"keys": [` + list + `]}}`
		}
	}
	responses[leaseLookup+"/auth"] = responses[leaseLookup+"/auth/"]
	var covered []string
	all, err := tokensByLogin(t.Context(), fakeVault(t, responses), rand.New(rand.NewPCG(1, 1)), func(c report.Coverage) { covered = append(covered, c.String()) })
	if want := "40 of 10001 leases of auth/kubernetes/login"; !slices.Contains(covered, want) {
		t.Errorf("coverage %q, want %q", covered, want)
	}
	if err != nil || len(all) != 1 || all[0].at != "auth/kubernetes/login" || all[0].long() != maxLongTokens+1 || all[0].longest != 768*time.Hour {
		t.Errorf("%+v (%v), want all of auth/kubernetes/login to live for 32 days", all, err)
	}
}

// A token that is renewed hourly expires an hour after its client stops, regardless of its age.
func TestLeaseTTL(t *testing.T) {
	now := time.Now()
	old := walk.Lease{Issued: now.AddDate(0, -1, 0), Renewed: now, Expires: now.Add(time.Hour)}
	if lifetime := leaseTTL(old); lifetime != time.Hour {
		t.Errorf("a renewed lease lives for %s, want an hour", lifetime)
	}
	if lifetime := leaseTTL(walk.Lease{Issued: now}); lifetime != 0 {
		t.Errorf("a lease without an end lives for %s", lifetime)
	}
}
