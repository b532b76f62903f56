package target

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
)

// A standby that cannot reach the active pod keeps redirecting clients. Nothing is written, even if Vault's client
// reports success.
func TestARedirectIsNotAnAcknowledgment(t *testing.T) {
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://vault-2.vault-internal:8200"+r.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer standby.Close()
	toIt := func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.URL.Scheme, r.URL.Host = "http", strings.TrimPrefix(standby.URL, "http://")
		return http.DefaultTransport.RoundTrip(r)
	}
	for name, c := range map[string]struct {
		transport http.RoundTripper
		refused   bool
	}{
		"Vault's client alone": {roundTrip(toIt), false}, // if this fails, NoRedirects is no longer needed
		"with NoRedirects":     {NoRedirects(roundTrip(toIt)), true},
	} {
		client, err := api.NewClient(&api.Config{Address: "https://vault-1:8200", HttpClient: &http.Client{
			Transport: c.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}})
		if err != nil {
			t.Fatal(err)
		}
		client.SetMaxRetries(0)
		_, err = client.Logical().WriteWithContext(t.Context(), "kv/data/a", map[string]any{"data": map[string]any{}})
		if refused := err != nil; refused != c.refused {
			t.Errorf("%s: a write that a standby redirects: %v, want an error: %t", name, err, c.refused)
		}
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
