package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// ResetDefaultClient starts a client with the default transport of vault/api, in place of the previous one. Its records
// have the route [wire.RouteDefaultClient].
func (l *Load) ResetDefaultClient() error {
	s, err := l.newDefaultClient(api.DefaultConfig())
	if err != nil {
		return fmt.Errorf("creating the default client: %w", err)
	}
	select {
	case l.defaultClients <- s:
		return nil
	case <-time.After(l.cfg.Timeout):
		return errors.New("cannot start the default client: the load is not running")
	}
}

// runDefaultClients runs the newest default client until ctx is done.
func (l *Load) runDefaultClients(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	stopPrevious := func() {}
	for {
		select {
		case s := <-l.defaultClients:
			stopPrevious()
			ctx, stop := context.WithCancel(ctx)
			stopPrevious = stop
			running.Go(func() { s.run(ctx) })
		case <-ctx.Done():
			return
		}
	}
}

// newDefaultClient returns a stream that reads a key from the address of the main stream, with the transport of config.
// It omits the retries of vault/api, which use the same connection as the next scheduled request.
func (l *Load) newDefaultClient(config *api.Config) (*stream, error) {
	if config.Error != nil {
		return nil, config.Error
	}
	transport, ok := config.HttpClient.Transport.(*http.Transport)
	if !ok {
		return nil, fmt.Errorf("vault/api has a transport of the unsupported type %T", config.HttpClient.Transport)
	}
	cfg := l.cfg.Main()
	cfg.Rate = float64(time.Second / wire.DefaultClientEvery)
	s, err := l.newStream(cfg, nil)
	if err != nil {
		return nil, err
	}
	// The environment must not change where the token is sent.
	transport.Proxy = nil
	tls := transport.TLSClientConfig
	tls.RootCAs, tls.ServerName, tls.InsecureSkipVerify = s.client.pool.TLS.RootCAs, s.client.pool.TLS.ServerName, false
	if dial, ingress := transport.DialContext, l.cfg.Ingress; ingress != nil && ingress.Via != "" {
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, ingress.Via)
		}
	}
	// The client discards only the connections of its own pool, which now stays empty.
	s.client.http.Transport = transport
	s.actor = firstKeyReader{newRegisters(s)}
	s.cfg.Route = wire.RouteDefaultClient
	return s, nil
}

// firstKeyReader only reads the first key. Unlike sys/health, that requires a Vault that can serve secrets.
type firstKeyReader struct{ *registers }

func (r firstKeyReader) next() task { return r.reading(r.keys[0]) }
