package transport

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// idleTimeout is how long an idle connection is kept.
const idleTimeout = 30 * time.Second

// spareTimeout is that time for a connection that opened too late for its request. During a failover, it can lead to
// the former active pod, and a request that took it much later would look like a routing error.
const spareTimeout = time.Second

// dialInterval is the minimum time between two new connections. At 100 operations per second no request waits for it,
// even if every request needs a new connection.
const dialInterval = 8 * time.Millisecond

// host holds the connections to one address.
type host struct {
	idle    []*conn       // most recently used last
	waiting []*want       // newest last
	pause   chan struct{} // full for dialInterval after each dial
}

// want is a request that waits for a connection.
type want struct {
	got  chan offer // buffered for the one result
	over bool       // it got a result, or gave up
}

// offer is a connection or a dial error.
type offer struct {
	conn *conn
	err  error
}

// take finds or opens a connection.
func (t *Transport) take(req *http.Request) (*conn, error) {
	ctx, w := req.Context(), &want{got: make(chan offer, 1)}
	h, c := t.pop(req.URL.Scheme+"://"+req.URL.Host, w)
	if c != nil {
		return c, nil
	}
	// A connection that opens too late for this request can serve another.
	go t.open(context.WithoutCancel(ctx), h, w, req.URL)
	select {
	case got := <-w.got:
		return got.conn, got.err
	case <-ctx.Done():
		if !t.deliver(w, offer{err: ctx.Err()}) { // a result has just arrived
			if got := <-w.got; got.conn != nil {
				t.put(got.conn)
			}
		}
		return nil, ctx.Err()
	}
}

// open opens a connection for w, if w is still waiting when its turn comes.
func (t *Transport) open(ctx context.Context, h *host, w *want, to *url.URL) {
	h.pause <- struct{}{}
	if t.over(w) {
		<-h.pause
		return
	}
	time.AfterFunc(dialInterval, func() { <-h.pause })
	c, err := t.connect(ctx, to)
	if err != nil {
		t.deliver(w, offer{err: err})
		return
	}
	c.host = h
	if !t.deliver(w, offer{conn: c}) {
		t.put(c)
	}
}

// pop takes the most recently used idle connection that is alive. If there is none, it queues w.
func (t *Transport) pop(to string, w *want) (*host, *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hosts == nil {
		t.hosts = map[string]*host{}
	}
	h := t.hosts[to]
	if h == nil {
		h = &host{pause: make(chan struct{}, 1)}
		t.hosts[to] = h
	}
	for last := len(h.idle) - 1; last >= 0; last-- {
		c := h.idle[last]
		h.idle[last], h.idle = nil, h.idle[:last]
		idle := time.Since(c.used)
		if idle < idleTimeout && (c.reused || idle < spareTimeout) && c.alive() {
			return h, c
		}
		c.close()
	}
	for len(h.waiting) > 0 && h.waiting[0].over {
		h.waiting[0], h.waiting = nil, h.waiting[1:]
	}
	h.waiting = append(h.waiting, w)
	return h, nil
}

func (t *Transport) over(w *want) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return w.over
}

// deliver ends a wait. It returns false if the wait had already ended.
func (t *Transport) deliver(w *want, o offer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return w.end(o)
}

func (w *want) end(o offer) bool {
	if w.over {
		return false
	}
	w.over = true
	w.got <- o
	return true
}

// put gives a connection to the newest waiting request, or keeps it for the next one. Under overload, serving requests
// in order would give each its connection just before its deadline: all would fail and close their connections.
func (t *Transport) put(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := c.host
	for last := len(h.waiting) - 1; last >= 0; last-- {
		w := h.waiting[last]
		h.waiting[last], h.waiting = nil, h.waiting[:last]
		if w.end(offer{conn: c}) {
			return
		}
	}
	if len(h.idle) > 0 && time.Since(h.idle[0].used) >= idleTimeout {
		h.idle[0].close()
		h.idle = h.idle[1:]
	}
	c.used = time.Now()
	h.idle = append(h.idle, c)
}

// CloseIdleConnections closes all idle connections.
func (t *Transport) CloseIdleConnections() { t.CloseUnusedSince(time.Now().Add(idleTimeout)) }

// CloseUnusedSince closes the idle connections that have not been used since then.
func (t *Transport) CloseUnusedSince(then time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.hosts {
		old := 0
		for old < len(h.idle) && !h.idle[old].used.After(then) {
			h.idle[old].close()
			old++
		}
		h.idle = append([]*conn(nil), h.idle[old:]...)
	}
}
