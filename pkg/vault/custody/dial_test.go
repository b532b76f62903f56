package custody

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
	"google.golang.org/api/option"
)

// The client must abandon an address that accepts connections but never responds within seconds, because another
// attempt may reach a working one.
func TestUnresponsiveGoogleEndpointIsRetried(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	tries := make(chan struct{}, 10)
	go func() {
		for {
			if _, err := l.Accept(); err != nil {
				return
			}
			tries <- struct{}{}
		}
	}()
	api, err := dialGoogle(t.Context(), option.WithEndpoint(l.Addr().String()), option.WithoutAuthentication())
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	// gRPC's own limit is 20 s.
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	go func() {
		_, _ = api.GetSecret(ctx, &secretmanagerpb.GetSecretRequest{Name: "projects/p/secrets/s"}) // cannot succeed
	}()
	for n := range 2 {
		select {
		case <-tries:
		case <-ctx.Done():
			t.Fatalf("%d tries in 15 s; want another after 3 s", n)
		}
	}
}

func TestCustomDialerResolvesAndConnects(t *testing.T) {
	cfg := serve(t, &fake{})
	var dialed atomic.Bool
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address != cfg.Endpoint {
			return nil, errors.New("unexpected address " + address)
		}
		dialed.Store(true)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	if err := dial(t, cfg).Create(t.Context(), "x"); err != nil || !dialed.Load() {
		t.Errorf("got %v; the dialer was used: %t", err, dialed.Load())
	}
	conn, err := dialEndpoint(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.CanonicalTarget(); got != "passthrough:///"+cfg.Endpoint {
		t.Errorf("gRPC would resolve %s itself", got)
	}
}
