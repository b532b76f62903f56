package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// ResetDefaultClient starts a client with the default transport of vault/api, in place of the previous one. Its records
// have the route [wire.RouteDefaultClient].
func (l *Load) ResetDefaultClient() error {
	s, err := l.newDefaultClient(api.DefaultConfig())
	if err != nil {
		return fmt.Errorf("creating the default client: %w", err)
	}
	return l.setDefaultClient(s)
}

// StopDefaultClient stops that client, if it is running.
func (l *Load) StopDefaultClient() error { return l.setDefaultClient(nil) }

func (l *Load) setDefaultClient(s *stream) error {
	select {
	case l.defaultClients <- s:
		return nil
	case <-time.After(l.cfg.Timeout):
		return errors.New("the load is not running")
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
			if stopPrevious(); s == nil {
				continue
			}
			ctx, stop := context.WithCancel(ctx)
			stopPrevious = stop
			running.Go(func() { s.run(ctx) })
		case <-ctx.Done():
			return
		}
	}
}

// newDefaultClient returns a stream that reads a key from the address of the main stream, with a vault/api client.
// The transport alone would not do: that client also retries, and closes its idle connections when it gives up.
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
	config.Address, config.AgentAddress, config.SRVLookup = s.client.base.String(), "", false
	config.DisableRedirects = s.client.proxied // a client outside the cluster cannot reach a pod
	client, err := api.NewClient(config)
	if err != nil {
		return nil, err
	}
	client.SetToken(l.cfg.Token)
	s.client.http = config.HttpClient // so that the stream closes its connections at the end
	s.actor = apiReader{client, path.Join(cfg.Mount, "data", l.cfg.Prefix, s.key("k0000"))}
	s.cfg.Route = wire.RouteDefaultClient
	return s, nil
}

// apiReader reads one key. Unlike sys/health, that requires a Vault that can serve secrets.
type apiReader struct {
	client *api.Client
	path   string
}

func (r apiReader) next() task {
	op := history.Op{Kind: history.Read, Key: r.path}
	return task{op: op, do: func(ctx context.Context, t turn) history.Outcome {
		op := t.begin(op)
		r.read(ctx).into(&op)
		t.end(op, false)
		return op.Outcome
	}}
}

func (r apiReader) read(ctx context.Context) reply {
	// A timeout between two retries would hide that a pod responded, and look like a silent connection.
	var responded atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { responded.Store(true) }})
	resp, err := r.client.Logical().ReadRawWithContext(ctx, r.path)
	if resp != nil {
		defer resp.Body.Close()
		var body []byte
		if body, err = io.ReadAll(resp.Body); err == nil {
			return answer{status: resp.StatusCode, body: body}.asRead()
		}
	}
	if responded.Load() {
		return reply{outcome: history.Fail, err: "a pod responded, but no attempt succeeded"}
	}
	return reply{outcome: history.Fail, err: plain(err)}
}

func (apiReader) final(context.Context, *history.Final) error { return nil }
