package provision

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

// answers fakes a Vault whose tokens have a 24-hour period but are capped at one hour.
func answers(t *testing.T, k kind) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/auth/token/create/" + k.policy, "/v1/auth/token/renew-self":
			fmt.Fprint(w, `{"auth":{"client_token":"hvs.made","lease_duration":3600,"renewable":true}}`)
		case "/v1/auth/token/lookup-self":
			fmt.Fprintf(w, `{"data":{"ttl":3600,"period":86400,"orphan":true,"policies":[%q],"creation_time":1700000000}}`, k.policy)
		default:
			t.Errorf("%s %s", r.Method, r.URL.Path)
		}
	})
}

// Where max_lease_ttl is below the period, a token that was renewed is not due again at once.
func TestRenewedUpToTheCap(t *testing.T) {
	srv := httptest.NewServer(answers(t, provisioner))
	defer srv.Close()
	client, err := api.NewClient(&api.Config{Address: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	have := tokens{stepDown.policy: {}, provisioner.policy: {alive: true, client: client, ttl: time.Hour, period: 24 * time.Hour}}
	if have.due() != 0 {
		t.Fatal("the token is not due; the test proves nothing")
	}
	if err := (&Provisioner{}).renew(t.Context(), have); err != nil {
		t.Fatal(err)
	}
	if due := have.due(); due != 20*time.Minute {
		t.Errorf("due again in %s, want a third of the hour that it got", due)
	}
}
