package routing

import (
	"errors"
	"net/url"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// A Service that routes to all pods is acceptable as long as every pod serves requests.
func TestEachEndpointServes(t *testing.T) {
	good := []endpoint{{address: "10.0.0.1", owner: "vault-0, active"}, {address: "10.0.0.2", owner: "vault-1, standby"}}
	for name, c := range map[string]struct {
		endpoints []endpoint
		want      string
	}{
		"all serve":  {good, ""},
		"nothing":    {nil, "no ready address"},
		"a stranger": {append(good[:2:2], endpoint{address: "10.0.0.9"}), "10.0.0.9 does not belong to a Vault pod"},
		"a sealed":   {append(good[:2:2], endpoint{"10.0.0.3", "vault-2, sealed", errors.New("Vault is sealed")}), "10.0.0.3 (vault-2, sealed) does not serve requests: Vault is sealed"},
	} {
		err := mismatch(t, c.endpoints, serveRequests("vault"))
		testutil.WantError(t, name, err, c.want)
	}
}

func TestUnserved(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		served bool
	}{
		"refused without a token":     {&api.ResponseError{StatusCode: 403}, true},
		"sealed":                      {&api.ResponseError{StatusCode: 503}, false},
		"no active pod to forward to": {&api.ResponseError{StatusCode: 500, Errors: []string{"local node not active but active cluster node not found"}}, false},
		"sent to the active pod":      {&target.RedirectError{Code: 307, URL: &url.URL{Scheme: "https", Host: "vault-0.vault-internal:8200"}}, true},
		"sent nowhere":                {&target.RedirectError{Code: 307}, false},
		"no answer":                   {errors.New("connection refused"), false},
	} {
		if got := unserved(c.err) == nil; got != c.served {
			t.Errorf("%s: served %t, want %t", name, got, c.served)
		}
	}
}
