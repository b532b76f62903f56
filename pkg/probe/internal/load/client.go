package load

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"path"
	"sync/atomic"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/transport"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// client is a Vault client with its own connection pool.
//
// It uses HTTP/1.1 with keep-alive, and measures how soon a client can be served again. Vault's own client uses HTTP/2
// under TLS, where all requests share one connection that stays open while any is pending;
// [Load.ResetDefaultClient] measures that.
//
// When an operation gets no response, its connection is closed, along with those that have been unused since it began.
// They most likely lead to the same dead pod, and each would make another operation time out. All idle connections are
// closed after a second of only 5xx responses: a pod that lost leadership keeps responding on existing connections,
// and a client that stayed with it would measure its own persistence instead of the Service. The next operation
// reconnects through the Service, with DialTimeout.
//
// One redirect is followed, as in Vault's own client: a standby that cannot forward a request redirects to the active
// pod. The record names the pod that finally responded. A client of one specific pod follows no redirect, because it
// would dial the same pod again.
type client struct {
	base  *url.URL
	token string
	http  *http.Client
	pool  *transport.Transport
	// proxied is set if requests pass through an ingress.
	proxied bool

	root           string // path of the API
	mount          string // path of the secrets engine
	data, metadata string // paths of the keys in a kv version 2 engine

	reconnectAfter time.Duration
	served         atomic.Int64 // when a pod last served a request, in Unix ns
	emptied        atomic.Int64 // when the pool was last emptied, in Unix ns
}

func newClient(cfg wire.Config, s wire.Stream) (*client, error) {
	roots, err := cfg.Roots()
	if err != nil {
		return nil, err
	}
	proxied := cfg.Ingress != nil && s.Route == ""
	switch {
	case proxied:
		s.Address, s.ServerName, s.Via, roots = cfg.Ingress.Address, "", cfg.Ingress.Via, cfg.Ingress.Roots()
	case s.Pod != "" && cfg.PodDomain != "":
		s.Address = cfg.PodURL(s.Pod, "")
	}
	base, err := url.Parse(s.Address)
	if err != nil {
		return nil, fmt.Errorf("parsing Vault's address: %w", err)
	}
	dialer := &net.Dialer{Timeout: cfg.DialTimeout, KeepAlive: -1}
	pool := &transport.Transport{
		Dial: (&transport.Lookup{Dialer: dialer, Resolver: net.DefaultResolver}).Dial,
		TLS: &tls.Config{
			RootCAs: roots, ServerName: s.ServerName, MinVersion: tls.VersionTLS12,
			ClientSessionCache: tls.NewLRUClientSessionCache(16), // makes reconnecting cheap for Vault
			// No ML-KEM hybrid: it doubles the cost of a handshake, and all clients reconnect at once after an outage.
			CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384},
		},
		HandshakeTimeout: cfg.Timeout,
	}
	root := path.Join("/", base.Path, "v1") + "/"
	c := &client{
		reconnectAfter: reconnectAfter, base: base, token: cfg.Token, pool: pool, proxied: proxied,
		http: &http.Client{Transport: pool, CheckRedirect: followOne},
		root: root, mount: path.Join(root, s.Mount),
		data:     path.Join(root, s.Mount, "data", cfg.Prefix) + "/",
		metadata: path.Join(root, s.Mount, "metadata", cfg.Prefix) + "/",
	}
	if dial := pool.Dial; s.Via != "" {
		pool.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { return dial(ctx, network, s.Via) }
	}
	// A client outside the cluster cannot follow a redirect to a pod either.
	if proxied || s.Pod != "" {
		c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return c, nil
}

// methodList is Vault's non-standard HTTP method.
const methodList = "LIST"

// request is a request to Vault.
type request struct {
	method string
	path   string // from the root, plain ASCII
	body   []byte // JSON
	token  string // empty means the client's
}

// answer is Vault's response. If no complete response arrived, status is 0 and reply holds the outcome. Otherwise
// reply holds only the responding pod.
type answer struct {
	status int
	body   []byte
	reply  reply
	// redirected is set if another pod received the request first.
	redirected bool
}

// do sends a request.
func (c *client) do(ctx context.Context, r request) answer {
	began := time.Now()
	// An operation certainly had no effect if it never got a connection. Once it has one, bytes may have been sent,
	// and the outcome is unknown.
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	resp, err := c.http.Do(c.prepare(ctx, r))
	if err == nil {
		defer resp.Body.Close()
		var body []byte
		if body, err = io.ReadAll(resp.Body); err == nil {
			c.observeStatus(resp.StatusCode)
			return answer{
				status: resp.StatusCode, body: body, reply: reply{pod: resp.Header.Get("X-Vault-Hostname")},
				redirected: resp.Request.Response != nil,
			}
		}
		err = fmt.Errorf("reading the response: %w", err)
	}
	c.pool.CloseUnusedSince(began)
	outcome := history.Unknown
	if !connected.Load() || r.method == http.MethodGet || r.method == methodList {
		outcome = history.Fail
	}
	return answer{reply: reply{outcome: outcome, err: plain(err)}}
}

// prepare builds the request directly, because parsing the same URL thousands of times is expensive.
func (c *client) prepare(ctx context.Context, r request) *http.Request {
	u := *c.base
	u.Path = r.path
	if c.proxied && r.method == methodList { // some load balancers reject methods that are not standard
		r.method, u.RawQuery = http.MethodGet, "list=true"
	}
	token := cmp.Or(r.token, c.token)
	req := &http.Request{
		Method: r.method, URL: &u, Host: u.Host, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"X-Vault-Request": {"true"}},
	}
	if token != "" { // a login has no token yet
		req.Header["X-Vault-Token"] = []string{token}
	}
	if r.body != nil {
		body := r.body
		req.ContentLength = int64(len(body))
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	return req.WithContext(ctx)
}

// followOne follows the first redirect, unless it leads from TLS to plain HTTP, which would expose the token.
func followOne(next *http.Request, via []*http.Request) error {
	if len(via) > 1 || next.URL.Scheme != "https" && via[0].URL.Scheme == "https" {
		return http.ErrUseLastResponse
	}
	return nil
}

// reconnectAfter is how long a client keeps connections to pods that respond but cannot serve. A pod that hands over
// leadership resumes forwarding requests sooner than a new connection could find the next active pod.
const reconnectAfter = time.Second

// observeStatus empties the pool once no request has been served for reconnectAfter.
func (c *client) observeStatus(status int) {
	now := time.Now().UnixNano()
	if status < http.StatusInternalServerError && status != http.StatusTemporaryRedirect {
		c.served.Store(now)
	} else if now-c.served.Load() >= int64(c.reconnectAfter) {
		c.emptyPool()
	}
}

// emptyEvery is the minimum interval between two flushes of the pool: long enough not to flood a struggling server
// with handshakes, and short compared with every recovery budget.
const emptyEvery = 200 * time.Millisecond

// emptyPool closes the idle connections, at most once per emptyEvery.
func (c *client) emptyPool() {
	now, last := time.Now().UnixNano(), c.emptied.Load()
	if now-last >= int64(emptyEvery) && c.emptied.CompareAndSwap(last, now) {
		c.pool.CloseIdleConnections()
	}
}
