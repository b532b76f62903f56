package load

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// connected returns a client of a server with real sockets.
func connected(t *testing.T) (*client, *fakevault.Server) {
	t.Helper()
	server := fakevault.New("vault-0")
	t.Cleanup(server.Close)
	cfg := wire.Config{
		Address: server.URL, CAPEM: server.CA(), ServerName: fakevault.ServerName, Token: fakevault.Token, Mount: "secret",
	}.WithDefaults()
	c, err := newClient(cfg, cfg.Main())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.pool.CloseIdleConnections)
	return c, server
}

// After a pod reports that it cannot serve, its connections are not reused.
func TestAFailedResponseEmptiesThePool(t *testing.T) {
	c, server := connected(t)
	c.reconnectAfter = 0
	dials, dial := 0, c.pool.Dial
	c.pool.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials++
		return dial(ctx, network, address)
	}
	for i, step := range []struct {
		status, dials int
	}{{0, 1}, {0, 0}, {http.StatusForbidden, 0}, {http.StatusInternalServerError, 0}, {0, 1}, {http.StatusTemporaryRedirect, 0}} {
		server.Intercept(nil)
		if step.status != 0 {
			server.Intercept(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(step.status) })
		}
		before := dials
		c.read(t.Context(), "k")
		if n := dials - before; n != step.dials {
			t.Errorf("read %d, answered with status %d, made %d connections, want %d", i, step.status, n, step.dials)
		}
	}
	// A brief failure does not close any connection.
	c.reconnectAfter = time.Hour
	server.Intercept(nil)
	c.read(t.Context(), "k")
	before := dials
	server.Intercept(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	c.read(t.Context(), "k")
	c.read(t.Context(), "k")
	if dials != before {
		t.Error("one failed response made the client reconnect")
	}
}

// A standby's redirect to the active pod is followed once, so a redirect loop ends.
func TestOneRedirectIsFollowed(t *testing.T) {
	c, server := connected(t)
	redirects := 1
	server.Intercept(func(w http.ResponseWriter, r *http.Request) {
		if redirects--; redirects >= 0 {
			http.Redirect(w, r, server.URL+r.URL.Path, http.StatusTemporaryRedirect)
		}
	})
	if r := c.write(t.Context(), "k", "v", 0); r.outcome != history.OK || r.pod != "vault-0" {
		t.Errorf("a write that was redirected once is %s (%s), answered by %q", r.outcome, r.err, r.pod)
	}
	// As if the redirecting pod had forwarded the write above and got no response.
	redirects = 1
	if r := c.write(t.Context(), "k", "v", 0); r.outcome != history.Unknown || !strings.Contains(r.err, "check-and-set") {
		t.Errorf("a redirected write that was already applied is %s (%s), want unknown", r.outcome, r.err)
	}
	if r := c.write(t.Context(), "k", "v", 0); r.outcome != history.Fail {
		t.Errorf("a write that was refused at once is %s (%s)", r.outcome, r.err)
	}
	redirects = 2
	if r := c.read(t.Context(), "k"); r.outcome != history.Fail || !strings.Contains(r.err, "HTTP 307") {
		t.Errorf("a read that was redirected twice is %s (%s)", r.outcome, r.err)
	}
	next, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://plain/", nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := followOne(next, []*http.Request{{URL: c.base}}); err == nil {
		t.Error("a redirect from TLS to plain HTTP would be followed")
	}
	if err := followOne(next, []*http.Request{next}); err != nil {
		t.Errorf("a redirect between pods without TLS is not followed: %v", err)
	}
}
