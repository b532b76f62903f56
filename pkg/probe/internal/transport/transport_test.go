package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// countingTransport is a transport to one server that counts the connections that it opens.
type countingTransport struct {
	Transport
	url   string
	dials atomic.Int64
}

func to(t *testing.T, server *httptest.Server) *countingTransport {
	t.Helper()
	t.Cleanup(server.Close)
	w := &countingTransport{url: server.URL}
	w.HandshakeTimeout = time.Minute
	w.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		w.dials.Add(1)
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	t.Cleanup(w.CloseIdleConnections)
	return w
}

func (w *countingTransport) send(ctx context.Context, method, path string) (string, error) {
	var content io.Reader
	if method == http.MethodPost {
		content = strings.NewReader("content")
	}
	req, err := http.NewRequestWithContext(ctx, method, w.url+path, content)
	if err != nil {
		return "", err
	}
	resp, err := w.RoundTrip(req)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, _ = io.WriteString(w, r.Method+" "+r.URL.Path+" "+string(body))
}

func TestAConnectionIsKept(t *testing.T) {
	w := to(t, httptest.NewServer(http.HandlerFunc(echo)))
	for _, test := range [][2]string{{"GET", "GET /a "}, {"POST", "POST /a content"}, {"LIST", "LIST /a "}} {
		if got, err := w.send(t.Context(), test[0], "/a"); got != test[1] || err != nil {
			t.Errorf("%s was answered with %q (%v)", test[0], got, err)
		}
	}
	if n := w.dials.Load(); n != 1 {
		t.Errorf("three requests opened %d connections", n)
	}
}

func TestTLSIsVerified(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(echo))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // the test expects a failed handshake
	server.StartTLS()
	w := to(t, server)
	w.TLS = server.Client().Transport.(*http.Transport).TLSClientConfig.Clone() // it has the CA
	if _, err := w.send(t.Context(), "GET", "/"); err != nil {
		t.Error(err)
	}
	w.CloseIdleConnections()
	w.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	if _, err := w.send(t.Context(), "GET", "/"); err == nil || !strings.Contains(err.Error(), "TLS") {
		t.Errorf("a server of an unknown CA: %v", err)
	}
}

// A server that restarts has closed its idle connections. The next write detects this before it is sent, so its outcome
// is never unknown.
func TestAClosedConnectionIsNotUsed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(echo))
	w := to(t, server)
	for range 20 {
		if _, err := w.send(t.Context(), "POST", "/"); err != nil {
			t.Fatal(err)
		}
		server.CloseClientConnections() // waits until they are closed
	}
	if n := w.dials.Load(); n != 20 {
		t.Errorf("%d connections were opened, want one for each request", n)
	}
}

// hangsUp responds to the first request on each connection, and closes it when the second arrives.
func hangsUp(t *testing.T) *httptest.Server {
	t.Helper()
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, rw, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_, _ = rw.WriteString("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		_ = rw.Flush()
		_, _ = http.ReadRequest(bufio.NewReader(conn))
	}))
}

func TestOnlyReadsAreRetried(t *testing.T) {
	w := to(t, hangsUp(t))
	for range 2 {
		if got, err := w.send(t.Context(), "GET", "/"); got != "ok" || err != nil {
			t.Errorf("a read was answered with %q (%v)", got, err)
		}
	}
	if _, err := w.send(t.Context(), "POST", "/"); err == nil {
		t.Error("a write was sent twice")
	}
}

func TestARequestEndsWithItsContext(t *testing.T) {
	stuck := make(chan struct{})
	w := to(t, httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-stuck })))
	defer close(stuck)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := w.send(ctx, "GET", "/"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a request without a response: %v", err)
	}
}

func TestOversizedResponseIsAnError(t *testing.T) {
	for _, hasLength := range []bool{true, false} {
		w := to(t, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if hasLength {
				w.Header().Set("Content-Length", "262145")
			}
			_, _ = w.Write(make([]byte, maxResponse+1))
		})))
		if _, err := w.send(t.Context(), "GET", "/"); err == nil || !strings.Contains(err.Error(), "262144") {
			t.Errorf("an oversized response (Content-Length set: %t): %v", hasLength, err)
		}
	}
}

// inMemory is a server without a socket. Tests wait for its connections to end.
type inMemory struct{ sync.WaitGroup }

// connect opens a connection that responds "ok" after a delay.
func (m *inMemory) connect(after time.Duration) net.Conn {
	near, far := net.Pipe()
	m.Go(func() {
		defer far.Close()
		for in := bufio.NewReader(far); ; {
			if _, err := http.ReadRequest(in); err != nil {
				return
			}
			time.Sleep(after)
			_, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		}
	})
	return near
}

// A request uses the first free connection, even if its own dial never completes. Connections are opened one at a time,
// and not for a request that has got one in the meantime.
func TestARequestUsesTheFirstFreeConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests, every = 200, time.Millisecond
		blackhole := make(chan struct{})
		var server inMemory
		w := &countingTransport{url: "http://vault"}
		w.Dial = func(context.Context, string, string) (net.Conn, error) {
			if w.dials.Add(1) > 1 {
				<-blackhole
			}
			return server.connect(2 * every), nil
		}
		var all sync.WaitGroup
		for range requests {
			all.Go(func() {
				if _, err := w.send(t.Context(), "GET", "/"); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(every)
		}
		all.Wait()
		// One connection carries them in 400 ms.
		before := w.dials.Load()
		if most := 1 + int64(2*every*requests/dialInterval); before > most {
			t.Errorf("%d connections were opened, want %d at most", before, most)
		}
		close(blackhole)
		synctest.Wait()
		if n := w.dials.Load() - before; n != 0 {
			t.Errorf("%d connections were opened for requests that had one", n)
		}
		w.CloseIdleConnections()
		server.Wait()
	})
}

// Under overload some requests fail, but not all.
func TestTheNewestRequestIsServedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const serves, lasts = 100 * time.Millisecond, 250 * time.Millisecond
		over := make(chan struct{})
		var server inMemory
		w := &countingTransport{url: "http://vault"}
		w.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			if w.dials.Add(1) > 1 { // there is one connection for all
				<-over
				return nil, errors.New("nobody listens")
			}
			return server.connect(serves), nil
		}
		var all sync.WaitGroup
		var served atomic.Int64
		for range 100 { // twice as many as one connection can carry
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), lasts)
				defer cancel()
				if _, err := w.send(ctx, "GET", "/"); err == nil {
					served.Add(1)
				}
			})
			time.Sleep(serves / 2)
		}
		all.Wait()
		close(over)
		synctest.Wait()
		if n := served.Load(); n < 45 {
			t.Errorf("%d of 100 requests were answered, want the 50 that there was time for", n)
		}
		w.CloseIdleConnections()
		server.Wait()
	})
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := 0
		w := &Transport{}
		h := &host{pause: make(chan struct{}, 1)}
		w.hosts = map[string]*host{"": h}
		add := func() {
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, far); closed++ }()
			c := newConn(near, near)
			c.host = h
			w.put(c)
		}
		add()
		time.Sleep(time.Second)
		began := time.Now()
		time.Sleep(time.Second)
		add()
		w.CloseUnusedSince(began)
		if synctest.Wait(); closed != 1 || len(h.idle) != 1 {
			t.Errorf("%d connections were closed and %d are left, want the older one closed", closed, len(h.idle))
		}
		time.Sleep(idleTimeout)
		add()
		if synctest.Wait(); closed != 2 || len(h.idle) != 1 {
			t.Errorf("%d connections were closed and %d are left, after one was idle for too long", closed, len(h.idle))
		}
		w.CloseIdleConnections()
		if synctest.Wait(); closed != 3 || len(h.idle) != 0 {
			t.Errorf("%d connections were closed and %d are left, want none left", closed, len(h.idle))
		}
	})
}
