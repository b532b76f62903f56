package runner

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRedirectOfAStandbyStaysOnTheGivenConnection(t *testing.T) {
	apiAddr := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the client connected to api_addr") }))
	defer apiAddr.Close()
	ingress := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != apiAddr.Listener.Addr().String() {
			http.Redirect(w, r, apiAddr.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		}
		_, _ = w.Write([]byte(`{"data":{"served":true}}`))
	}))
	defer ingress.Close()
	vault := Vault{Dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", ingress.Listener.Addr().String())
	}}
	client, done, err := vault.client(ingress.URL, "token")
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	if secret, err := client.Logical().ReadWithContext(t.Context(), "sys/mounts"); err != nil || secret == nil || secret.Data["served"] != true {
		t.Errorf("got %v, %v", secret, err)
	}
}
