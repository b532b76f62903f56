package tenancy

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

func TestNewIngressClientRequiresTLSPassthrough(t *testing.T) {
	open := ingress.Entry{Name: "pod a", DialTLS: func(context.Context) (net.Conn, error) { return nil, errors.New("dialled") }}
	for name, test := range map[string]struct {
		route ingress.Route
		want  string // address
	}{
		"open":           {ingress.Route{Host: "vault.example.com", Passthrough: true, Entries: []ingress.Entry{open}}, "https://vault.example.com:443"},
		"wildcard":       {ingress.Route{Host: "*.example.com", Passthrough: true, Entries: []ingress.Entry{open}}, "https://vault.example.com:443"},
		"terminates TLS": {ingress.Route{Host: "vault.example.com", Entries: []ingress.Entry{open}}, ""},
		"no endpoints":   {ingress.Route{Host: "vault.example.com", Passthrough: true}, ""},
		"no name":        {ingress.Route{Passthrough: true, Entries: []ingress.Entry{open}}, ""},
	} {
		got, err := newIngressClient([]ingress.Route{test.route}, &tls.Config{MinVersion: tls.VersionTLS12})
		switch {
		case test.want == "" && !errors.Is(err, ErrNoIngress):
			t.Errorf("%s: got %v, want ErrNoIngress", name, err)
		case test.want != "" && (err != nil || got.Address != test.want):
			t.Errorf("%s: got %v (%v), want %q", name, got, err, test.want)
		}
	}
	if _, err := newIngressClient(nil, &tls.Config{MinVersion: tls.VersionTLS12}); !errors.Is(err, ErrNoIngress) {
		t.Errorf("without an ingress: got %v, want ErrNoIngress", err)
	}
}

// A deleted pod must cost only one failed dial.
func TestTheEntryThatWorkedIsTriedFirst(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	dialed := ""
	broken := true
	dialer := NewWay(
		func(context.Context) (net.Conn, error) { dialed += "a"; return nil, errors.New("a is gone") },
		func(context.Context) (net.Conn, error) {
			dialed += "b"
			if broken {
				return nil, errors.New("b is gone")
			}
			return near, nil
		},
	)
	if _, err := dialer.Dial(t.Context()); err == nil || !strings.Contains(err.Error(), "a is gone") || !strings.Contains(err.Error(), "b is gone") {
		t.Errorf("with all endpoints down: %v", err)
	}
	broken = false
	for range 2 {
		if conn, err := dialer.Dial(t.Context()); err != nil || conn != near {
			t.Errorf("dialing: %v", err)
		}
	}
	if dialed != "ababb" {
		t.Errorf("dialed %s, want ababb", dialed)
	}
}

func TestACanceledRequestKeepsAMultiplexedConnection(t *testing.T) {
	cancels := make(chan context.CancelFunc, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		(<-cancels)()
		<-r.Context().Done()
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	var dials atomic.Int64
	entry := ingress.Entry{DialTLS: func(ctx context.Context) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	ingressClient, err := Through(ingress.Route{Host: "example.com", Entries: []ingress.Entry{entry}}, &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12})
	if err == nil {
		ingressClient, err = ingressClient.Multiplexed()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer ingressClient.Close()
	for range 3 {
		ctx, cancel := context.WithCancel(t.Context())
		cancels <- cancel
		if _, err := ingressClient.client.Logical().ReadWithContext(ctx, "hangs"); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v, want a canceled request", err)
		}
	}
	if dials.Load() != 1 {
		t.Errorf("three requests opened %d connections, want 1", dials.Load())
	}
}
