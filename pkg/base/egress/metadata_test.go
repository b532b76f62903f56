package egress

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTheProxyServesOnlyAValidTokenToClientsWithThePassword(t *testing.T) {
	proxy := Proxy{Metadata: &Metadata{}, Log: slog.New(slog.DiscardHandler)}
	control := httptest.NewServer(http.HandlerFunc(proxy.Metadata.Receive))
	defer control.Close()
	dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", control.Listener.Addr().String()) }
	expect := func(method, target, password, want string) {
		t.Helper()
		request, response := httptest.NewRequest(method, target, nil), httptest.NewRecorder()
		request.SetBasicAuth("vault", password)
		proxy.ServeHTTP(response, request)
		if got := response.Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s %s with the password %q: got %s, want %s", method, target, password, got, want)
		}
	}
	expect("GET", TokenPath, "", "not found")
	testutil.WantError(t, "no password", Token{Value: "first", TTL: time.Hour}.Publish(t.Context(), dial), "400")

	for _, value := range []string{"first", "second"} {
		testutil.Must(t, Token{Value: value, TTL: time.Hour, Password: "right"}.Publish(t.Context(), dial))
		expect("GET", TokenPath+"?scopes=all", "right", `"access_token":"`+value+`"`)
	}
	expect("GET", TokenPath, "", "missing or wrong")
	expect("GET", TokenPath, "other", "missing or wrong")
	expect("GET", "/computeMetadata/v1/project/project-id", "right", "not found")
	expect("GET", control.URL+TokenPath, "right", "allows only HTTPS")
	expect("PUT", "/", "right", "allows only HTTPS")

	testutil.Must(t, Token{Value: "third", Password: "right"}.Publish(t.Context(), dial))
	expect("GET", TokenPath, "right", "has expired")
}
