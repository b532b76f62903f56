package portforward

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
)

// apiServer serves the portforward subresource of one pod, supports only SPDY, and forwards every connection to backend.
type apiServer struct {
	t       *testing.T
	backend string
	opened  atomic.Int32 // port-forwards
	fault   atomic.Value // string: the message of the error stream

	mu   sync.Mutex
	conn httpstream.Connection
}

func (a *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/api/v1/namespaces/ns/pods/server/portforward" {
		http.NotFound(w, r)
		return
	}
	if !strings.EqualFold(r.Header.Get("Upgrade"), "SPDY/3.1") {
		http.Error(w, "only SPDY is spoken here", http.StatusForbidden)
		return
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
		return
	}
	streams := make(chan httpstream.Stream, 16)
	a.mu.Lock() // the client can open streams before UpgradeResponse returns
	conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, _ <-chan struct{}) error {
		streams <- s
		return nil
	})
	a.conn = conn
	a.mu.Unlock()
	if conn == nil {
		return
	}
	defer conn.Close()
	a.opened.Add(1)
	faults := map[string]httpstream.Stream{}
	for {
		select {
		case s := <-streams:
			id := s.Headers().Get(corev1.PortForwardRequestIDHeader)
			if s.Headers().Get(corev1.StreamType) == corev1.StreamTypeError {
				faults[id] = s
				continue
			}
			if port := s.Headers().Get(corev1.PortHeader); port != "7070" {
				a.t.Errorf("unexpected connection to port %s", port)
			}
			go a.carry(s, faults[id])
		case <-conn.CloseChan():
			return
		}
	}
}

func (a *apiServer) carry(data, faults httpstream.Stream) {
	defer faults.Close()
	if text, _ := a.fault.Load().(string); text != "" {
		_, _ = io.WriteString(faults, text)
		return
	}
	conn, err := net.Dial("tcp", a.backend)
	if err != nil {
		_, _ = io.WriteString(faults, err.Error())
		return
	}
	defer conn.Close()
	go func() { _, _ = io.Copy(conn, data) }()
	_, _ = io.Copy(data, conn)
	_ = data.Close()
}

func (a *apiServer) hangUp() {
	a.mu.Lock()
	defer a.mu.Unlock()
	_ = a.conn.Close()
}

// hungConnection is a port-forward that never responds. It counts as broken once closed is closed.
type hungConnection struct {
	httpstream.Connection
	closed    chan bool
	requested chan struct{}
}

func (d *hungConnection) CreateStream(http.Header) (httpstream.Stream, error) {
	close(d.requested)
	select {} // like the library, block for longer than any caller waits
}
func (d *hungConnection) CloseChan() <-chan bool { return d.closed }

func TestOpenFailsImmediatelyIfThePortForwardBreaks(t *testing.T) {
	conn := &hungConnection{closed: make(chan bool), requested: make(chan struct{})}
	tunnel := &Tunnel{conn: conn}
	go func() {
		<-conn.requested
		close(conn.closed)
	}()
	began := time.Now()
	if c, err := tunnel.stream(7070, 1); err == nil || time.Since(began) >= openTimeout {
		t.Errorf("a connection (%v) and the error %v after %s, want an error at once", c, err, time.Since(began))
	}
}

// unreachableDialer dials an API server that is unreachable until the test ends.
type unreachableDialer struct{ requested, over chan struct{} }

func (s *unreachableDialer) Dial(...string) (httpstream.Connection, string, error) {
	close(s.requested)
	<-s.over
	return nil, "", io.ErrUnexpectedEOF
}

// The end of a run must not wait for a dial that cannot be canceled.
func TestCloseDoesNotWaitForADial(t *testing.T) {
	server := &unreachableDialer{requested: make(chan struct{}), over: make(chan struct{})}
	defer close(server.over)
	tunnel := &Tunnel{dialer: server}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-server.requested
		cancel()
	}()
	if _, err := tunnel.Dial(ctx, 7070); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled dial: %v", err)
	}
	closed := make(chan struct{})
	go func() {
		tunnel.Close()
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Error("closing the tunnel waits for the dial")
	}
}

// served starts an API server with one pod, which responds with its name, and returns the configuration and client.
func served(t *testing.T) (*apiServer, *rest.Config, kubernetes.Interface) {
	t.Helper()
	pod := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "server") }))
	t.Cleanup(pod.Close)
	api := &apiServer{t: t, backend: pod.Listener.Addr().String()}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	config := &rest.Config{Host: server.URL}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return api, config, client
}

// roundTrip sends a request over a connection and reads the response.
func roundTrip(conn net.Conn) (string, error) {
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: server\r\nConnection: close\r\n\r\n"); err != nil {
		return "", err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return string(text), err
}

func TestTunnelCarriesManyConnectionsAndReconnects(t *testing.T) {
	api, config, client := served(t)
	tunnel, err := New(config, client, "ns", "server")
	if err != nil {
		t.Fatal(err)
	}
	defer tunnel.Close()
	through := func() error {
		conn, err := tunnel.Dial(t.Context(), 7070)
		if err != nil {
			return err
		}
		defer conn.Close()
		if text, err := roundTrip(conn); err != nil || text != "server" {
			return fmt.Errorf("answer %q: %w", text, err)
		}
		return nil
	}
	var group sync.WaitGroup
	for range 8 { // concurrently
		group.Go(func() {
			if err := through(); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if n := api.opened.Load(); n != 1 {
		t.Errorf("%d port-forwards were opened, want one for all connections", n)
	}

	api.hangUp()
	for deadline := time.Now().Add(10 * time.Second); through() != nil; {
		if time.Now().After(deadline) {
			t.Fatal("no response after the port-forward broke")
		}
	}
	if n := api.opened.Load(); n != 2 {
		t.Errorf("%d port-forwards were opened, want two", n)
	}
}

func TestDialReportsWhyAPortDoesNotRespond(t *testing.T) {
	api, config, client := served(t)
	const reason = "error forwarding port 7070: connection refused"
	api.fault.Store(reason)
	conn, err := Dial(t.Context(), config, client, "ns", "server", 7070)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil || err.Error() != reason {
		t.Errorf("a port without a listener returned %v, want %q", err, reason)
	}
	_ = conn.Close()
	if conn, err := Dial(t.Context(), config, client, "ns", "no-such-pod", 7070); err == nil {
		t.Errorf("a pod that does not exist has a connection to %s", conn.RemoteAddr())
	} else if !strings.Contains(err.Error(), "ns/no-such-pod") {
		t.Errorf("%q does not name the pod", err)
	}
}

func TestSingleConnectionTimesOutAndClosesItsPortForward(t *testing.T) {
	api, config, client := served(t)
	conn, err := Dial(t.Context(), config, client, "ns", "server", 7070)
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.SetDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
	_ = conn.Close()
	api.mu.Lock()
	closed := api.conn.CloseChan()
	api.mu.Unlock()
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Error("the port-forward outlives its connection")
	}
}

// late is a dialer whose caller gives up while it connects.
type late struct {
	httpstream.Dialer
	giveUp func()
	dialed chan httpstream.Connection
}

func (l late) Dial(protocols ...string) (httpstream.Connection, string, error) {
	l.giveUp()
	conn, protocol, err := l.Dialer.Dial(protocols...)
	l.dialed <- conn
	return conn, protocol, err
}

func TestACanceledDialLeavesNoPortForward(t *testing.T) {
	_, config, client := served(t)
	tunnel, err := New(config, client, "ns", "server")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	returned := make(chan struct{})
	dialer := late{Dialer: tunnel.dialer, giveUp: func() { cancel(); <-returned }, dialed: make(chan httpstream.Connection, 1)}
	tunnel.dialer = dialer
	if _, err := tunnel.dialSingle(ctx, 7070); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	close(returned)
	select {
	case <-(<-dialer.dialed).CloseChan():
	case <-time.After(time.Minute):
		t.Error("the port-forward is still open")
	}
}

func TestADialWithAnEndedContextOpensNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := new(Tunnel).await(ctx, func() (net.Conn, error) {
			t.Error("a port-forward was opened")
			return nil, errors.New("unexpected dial")
		})
		synctest.Wait()
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, context.Canceled)
		}
	})
}
