package ops

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// fakeVault returns a client of a server that has the given response for each path, and 404 for the others.
func fakeVault(t *testing.T, responses map[string]string) *api.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, known := responses[strings.TrimPrefix(r.URL.Path, "/v1/")]
		if !known {
			http.Error(w, `{"errors": []}`, http.StatusNotFound)
			return
		}
		_, _ = fmt.Fprint(w, response)
	}))
	t.Cleanup(server.Close)
	client, err := api.NewClient(&api.Config{Address: server.URL, MaxRetries: 0})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Roles of external-secrets had no token_ttl, and each login left a token for 32 days.
func TestRolesWhoseTokensLiveForWeeks(t *testing.T) {
	client := fakeVault(t, map[string]string{
		"sys/auth": `{"data": {"kubernetes/": {"type": "kubernetes", "config": {"default_lease_ttl": 0}},
			"short/": {"type": "kubernetes", "config": {"max_lease_ttl": 86400}}, "github/": {"type": "github", "config": {}}, "jwt/": {"type": "jwt", "config": {"default_lease_ttl": 3600}}}}`,
		"auth/kubernetes/role":     `{"data": {"keys": ["app", "eso"]}}`,
		"auth/kubernetes/role/app": `{"data": {"token_ttl": 900, "token_max_ttl": 3600}}`,
		"auth/kubernetes/role/eso": `{"data": {"token_ttl": 0, "token_max_ttl": 0, "token_type": "default"}}`,
		"auth/short/role":          `{"data": {"keys": ["job", "periodic"]}}`, // vault auth tune -max-lease-ttl=24h
		"auth/short/role/job":      `{"data": {"token_ttl": 0}}`,
		"auth/short/role/periodic": `{"data": {"token_period": 2764800}}`,
		"auth/jwt/role":            `{"data": {"keys": ["ci", "people"]}}`,
		"auth/jwt/role/ci":         `{"data": {"token_ttl": 0}}`,
		"auth/jwt/role/people":     `{"data": {"token_ttl": 2764800, "role_type": "oidc"}}`,
	})
	random := rand.New(rand.NewPCG(1, 1))
	cover := func(c report.Coverage) {
		if c.Checked != c.Total {
			t.Errorf("read only %s", c)
		}
	}
	roles, _, err := rolesOf(t.Context(), client, random, cover, vaultDefaultTTL, vaultDefaultTTL)
	if err != nil || len(roles) != 5 {
		t.Fatalf("roles %+v (%v), want five", roles, err)
	}
	if err := match(t, roles, issueShortLivedTokens()); err == nil || !strings.Contains(err.Error(), "1 of 5") || !strings.Contains(err.Error(), "auth/kubernetes/role/eso (32 days)") {
		t.Errorf("%v, want the one role without token_ttl", err)
	}
	if roles, _, err = rolesOf(t.Context(), client, random, cover, time.Hour, vaultDefaultTTL); err != nil || match(t, roles, issueShortLivedTokens()) != nil {
		t.Errorf("with a short default of Vault: %v (%v)", match(t, roles, issueShortLivedTokens()), err)
	}
	if roles, _, err = rolesOf(t.Context(), client, random, cover, vaultDefaultTTL, time.Hour); err != nil || match(t, roles, issueShortLivedTokens()) != nil {
		t.Errorf("with a short limit of Vault: %v (%v)", match(t, roles, issueShortLivedTokens()), err)
	}
}

func TestRoleTokenTTL(t *testing.T) {
	for text, want := range map[string]time.Duration{
		`{}`:                vaultDefaultTTL,
		`{"token_ttl": 60}`: time.Minute,
		`{"token_ttl": 7200, "token_max_ttl": 60}`: time.Minute,
		`{"token_max_ttl": 3600}`:                  time.Hour,
		`{"token_ttl": 60, "token_period": 3600}`:  time.Hour,
		`{"token_type": "batch"}`:                  0,
	} {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		var fields map[string]any
		if err := decoder.Decode(&fields); err != nil {
			t.Fatal(err)
		}
		if got := initialTTL(fields, vaultDefaultTTL); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
