// Package faultproxy stands between one application and Vault, and fails that application's requests in the ways in
// which Vault does. Without a fault, it copies bytes, so TLS and HTTP/2 pings stay end to end. It never forwards a
// request that it has decrypted, and keeps nothing of one except a count.
package faultproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// Mode is how the proxy treats the application.
type Mode string

// The modes.
const (
	Forward     Mode = "forward"
	Refuse      Mode = "refuse"       // nothing listens on the port
	Sealed      Mode = "sealed"       // requests get 503
	RateLimited Mode = "rate-limited" // requests get 429
	// LoginsLimited is a rate limit on logins after the tokens have expired: logins get 429, and other requests 403.
	LoginsLimited Mode = "logins-limited"
)

func (m Mode) responds() bool { return m == Sealed || m == RateLimited || m == LoginsLimited }

const (
	// A dial is repeated after dialTimeout, so that TCP's backoff does not lengthen a partition.
	dialTimeout, longestDial = 2 * time.Second, time.Minute
	handshakeTimeout         = 10 * time.Second
)

// Config describes a proxy.
type Config struct {
	// Listen is the address for the application, and Upstream that of Vault, both as HOST:PORT.
	Listen, Upstream string
	// Cert and Key are the PEM key pair for the proxy's own responses. They are empty if Vault does not use TLS.
	Cert, Key []byte
}

// Counts records the traffic that the application has sent since the proxy started.
type Counts struct {
	// Connections were accepted. Segments counts the forwarded writes, of which each request takes at least one.
	Connections, Segments int
	// Refused counts the connections in the mode Refuse.
	Refused int
	// Requests got the proxy's own response. They include Logins, and Renewals of a token or lease.
	Requests, Logins, Renewals int
	// FailedHandshakes are connections that did not accept the proxy's certificate.
	FailedHandshakes int
}

// Proxy is safe for concurrent use.
type Proxy struct {
	tls    *tls.Config // nil without TLS
	dial   func(context.Context) (net.Conn, error)
	server *http.Server
	queue  *queue

	mu           sync.Mutex
	address      string
	mode         Mode
	listener     net.Listener
	connected    context.Context // its end closes the current connections
	disconnect   context.CancelFunc
	resetsBefore int
	counts       Counts
}

// Start starts a proxy in the mode Forward.
func Start(config Config) (*Proxy, error) {
	p := &Proxy{address: config.Listen, mode: Forward, queue: newQueue()}
	p.dial = func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", config.Upstream)
	}
	if len(config.Cert) > 0 {
		pair, err := tls.X509KeyPair(config.Cert, config.Key)
		if err != nil {
			return nil, fmt.Errorf("reading the proxy's key pair: %w", err)
		}
		p.tls = &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2", "http/1.1"}}
	}
	p.connected, p.disconnect = context.WithCancel(context.Background())
	p.server = &http.Server{
		Handler: http.HandlerFunc(p.respond), ReadHeaderTimeout: handshakeTimeout,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.listen()
	if err != nil {
		return nil, err
	}
	go func() { _ = p.server.Serve(p.queue) }() // it ends with Close
	return p, nil
}

// Close closes the port and all connections.
func (p *Proxy) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.listener.Close() // the mode Refuse has already closed it
	_ = p.queue.Close()
	p.disconnect()
}

// Set changes the mode, and returns the counts up to that change. The current mode changes nothing.
func (p *Proxy) Set(mode Mode) (counts Counts, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if mode != Forward && mode != Refuse && !mode.responds() {
		return p.counts, fmt.Errorf("unknown mode %q", mode)
	}
	if mode == Refuse || p.mode == Refuse {
		err = p.countRefusals()
	}
	switch {
	case err != nil, mode == p.mode:
		return p.counts, err
	case mode == Refuse:
		err = p.listener.Close()
	case p.mode == Refuse:
		err = p.listen()
	}
	if err != nil {
		return p.counts, err
	}
	if !mode.responds() || !p.mode.responds() {
		p.disconnect()
		p.connected, p.disconnect = context.WithCancel(context.Background())
	}
	p.mode = mode
	return p.counts, nil
}

// countRefusals reads the kernel's counter of resets, because no process sees a refused connection.
func (p *Proxy) countRefusals() error {
	resets, err := sentResets()
	if err != nil {
		return fmt.Errorf("cannot count refused connections: %w", err)
	}
	if p.mode == Refuse {
		p.counts.Refused += resets - p.resetsBefore
	}
	p.resetsBefore = resets
	return nil
}

func (p *Proxy) listen() error {
	listener, err := net.Listen("tcp", p.address)
	if err != nil {
		return fmt.Errorf("listening for the application: %w", err)
	}
	p.listener, p.address = listener, listener.Addr().String()
	go func() {
		for {
			conn, err := listener.Accept()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil: // an application that leaks connections can exhaust the file descriptors
				time.Sleep(100 * time.Millisecond)
			default:
				go p.serve(conn.(*net.TCPConn))
			}
		}
	}()
	return nil
}

func (p *Proxy) count(update func(*Counts)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	update(&p.counts)
}

func (p *Proxy) serve(client *net.TCPConn) {
	p.mu.Lock()
	p.counts.Connections++
	mode, ctx := p.mode, p.connected
	p.mu.Unlock()
	release := context.AfterFunc(ctx, func() { _ = client.Close() })
	if mode.responds() {
		p.intercept(ctx, client)
		return
	}
	defer release()
	defer client.Close()
	if mode == Refuse || p.forward(ctx, client) != nil {
		_ = client.SetLinger(0) // a reset is the closest to the error that the application would have had
	}
}

// forward copies bytes until one side closes its connection.
func (p *Proxy) forward(ctx context.Context, client net.Conn) error {
	vault, err := p.dial(ctx)
	for began := time.Now(); isTimeout(err) && time.Since(began) < longestDial; {
		vault, err = p.dial(ctx)
	}
	if err != nil {
		return err
	}
	defer vault.Close()
	ended := make(chan error, 2)
	pipe := func(to io.Writer, from io.Reader) {
		_, err := io.Copy(to, from)
		ended <- err
	}
	go pipe(segmentCounter{vault, p}, client)
	go pipe(client, vault)
	return <-ended
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

type segmentCounter struct {
	to    io.Writer
	proxy *Proxy
}

func (w segmentCounter) Write(data []byte) (int, error) {
	w.proxy.count(func(c *Counts) { c.Segments++ })
	return w.to.Write(data)
}

// intercept passes a connection to the proxy's own HTTP server.
func (p *Proxy) intercept(ctx context.Context, client net.Conn) {
	if p.tls == nil {
		p.queue.add(client)
		return
	}
	limited, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	secure := tls.Server(client, p.tls)
	err := secure.HandshakeContext(limited)
	if err != nil {
		p.count(func(c *Counts) { c.FailedHandshakes++ })
		_ = client.Close()
		return
	}
	p.queue.add(secure)
}

// queue is a listener for connections that are already open.
type queue struct {
	conns  chan net.Conn
	closed context.Context
	cancel context.CancelFunc
}

func newQueue() *queue {
	q := &queue{conns: make(chan net.Conn)}
	q.closed, q.cancel = context.WithCancel(context.Background())
	return q
}

func (q *queue) add(conn net.Conn) {
	select {
	case q.conns <- conn:
	case <-q.closed.Done():
		_ = conn.Close()
	}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.closed.Done():
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error   { q.cancel(); return nil }
func (q *queue) Addr() net.Addr { return &net.TCPAddr{} }
