// Package transport sends the prober's requests over HTTP/1.1 keep-alive connections.
//
// It chooses connections as net/http does, so that an outage looks the same as to any Go client: a request takes an
// idle connection, or else starts a dial and uses whichever connection becomes free first. The differences keep the
// prober cheap, and keep it from overwhelming a Vault that is briefly slow:
//   - The calling goroutine writes the request and reads the response. net/http uses two more goroutines per
//     connection, and the handoff to them was a third of an operation's cost.
//   - Connections are opened one at a time (dialInterval), and not for a request that has got one in the meantime. A
//     thousand operations per second need at most ten connections but may find none at first, and that many concurrent
//     handshakes would stop Vault's heartbeats.
//   - DNS results are cached (Lookup).
//   - A free connection goes to the newest waiting request, not the oldest.
//   - Idle connections that have been unused since a given time can be closed (CloseUnusedSince). After a request
//     without a response they are suspect, while those in use are not.
package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"time"
)

// Dial opens connections, as net.Dialer does.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Transport is an http.RoundTripper. Set its fields before the first request.
type Transport struct {
	// Dial opens the connections. It must have a timeout.
	Dial Dial
	// TLS configures connections to https URLs. Its ServerName, if set, is required of every host.
	TLS *tls.Config
	// HandshakeTimeout bounds the TLS handshake.
	HandshakeTimeout time.Duration

	mu    sync.Mutex
	hosts map[string]*host // by scheme and authority
}

// RoundTrip sends a request and reads the entire response. A body of more than 256 KiB is an error. Canceling the
// request's context closes its connection.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	for {
		c, err := t.take(req)
		if err != nil {
			return nil, err
		}
		if trace := httptrace.ContextClientTrace(req.Context()); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{Conn: c.Conn, Reused: c.reused})
		}
		resp, err := c.exchange(req)
		if err == nil {
			if resp.Close {
				c.close()
			} else {
				c.reused = true
				t.put(c)
			}
			return resp, nil
		}
		c.close()
		if ended := req.Context().Err(); ended != nil {
			return nil, ended
		}
		// The server may have closed an idle connection just as it was reused. Retry a GET, as net/http does.
		if !c.silent || !c.reused || req.Method != http.MethodGet {
			return nil, err
		}
	}
}

// connect makes a new connection.
func (t *Transport) connect(ctx context.Context, to *url.URL) (*conn, error) {
	address := to.Host
	if to.Port() == "" {
		address = net.JoinHostPort(to.Hostname(), map[string]string{"http": "80", "https": "443"}[to.Scheme])
	}
	raw, err := t.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if to.Scheme != "https" {
		return newConn(raw, raw), nil
	}
	cfg := t.TLS
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName = to.Hostname()
	}
	ctx, cancel := context.WithTimeout(ctx, t.HandshakeTimeout)
	defer cancel()
	secure := tls.Client(raw, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return newConn(raw, secure), nil
}
