// Package portforward opens connections to pods through the API server, for callers outside the
// pod network. Unlike kubectl it listens on no local port, which anyone on this machine could use.
// Not intended for use outside vaultproof.
package portforward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

// patience is how long a port-forward that is up may take to open a connection through it. The
// library would wait for half a minute if it broke just then.
const patience = 5 * time.Second

// Tunnel is one port-forward for any number of connections to a pod. It needs no care when it
// breaks, since the next connection makes a new one.
type Tunnel struct {
	namespace, pod string
	dialer         httpstream.Dialer

	mu   sync.Mutex
	conn httpstream.Connection
	id   int
}

// New prepares a port-forward. Nothing is sent yet.
func New(config *rest.Config, client kubernetes.Interface, namespace, pod string) (*Tunnel, error) {
	target := client.CoreV1().RESTClient().Post().Resource("pods").Namespace(namespace).Name(pod).SubResource("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, fmt.Errorf("preparing the port-forward to pod %s/%s: %w", namespace, pod, err)
	}
	old := spdy.NewDialerForStreaming(withTypedDenials(upgrader.NewConnection), &http.Client{Transport: transport}, http.MethodPost, target)
	modern, err := portforward.NewSPDYOverWebsocketDialerForStreaming(target, config)
	if err != nil {
		return nil, fmt.Errorf("preparing the port-forward to pod %s/%s: %w", namespace, pod, err)
	}
	return &Tunnel{namespace: namespace, pod: pod, dialer: portforward.NewFallbackDialerForStreaming(modern, old, refusesWebSocket)}, nil
}

// refusesWebSocket reports whether an API server, or a proxy before it, may speak
// SPDY only. The WebSocket dialer wraps its errors in the types of k8s.io/streaming,
// which the helpers of apimachinery of the same names do not know.
func refusesWebSocket(err error) bool {
	return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
}

// Dial opens a connection to a port of the pod, which sees it come from its own loopback
// address. That nobody serves the port shows at the first read.
func (t *Tunnel) Dial(ctx context.Context, port int) (net.Conn, error) {
	return t.await(ctx, func() (net.Conn, error) { return t.open(port) })
}

// await calls open, which takes no context, unless ctx has ended. It closes a connection that opens too late.
func (t *Tunnel) await(ctx context.Context, open func() (net.Conn, error)) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("port-forward to pod %s/%s: %w", t.namespace, t.pod, err)
	}
	opened := begin(open)
	select {
	case r := <-opened:
		if r.err != nil {
			return nil, fmt.Errorf("port-forward to pod %s/%s: %w", t.namespace, t.pod, r.err)
		}
		return r.conn, nil
	case <-ctx.Done():
		go discard(opened)
		return nil, fmt.Errorf("port-forward to pod %s/%s: %w", t.namespace, t.pod, ctx.Err())
	}
}

// Close ends the port-forward, and the connections through it. It waits for nobody: a dial holds the tunnel
// until the API server has answered it, which after a lost connection takes minutes.
func (t *Tunnel) Close() {
	if !t.mu.TryLock() {
		go func() {
			t.mu.Lock()
			t.hangUp()
		}()
		return
	}
	t.hangUp()
}

// hangUp ends the port-forward of a tunnel that is locked, and unlocks that.
func (t *Tunnel) hangUp() {
	defer t.mu.Unlock()
	if t.conn != nil {
		_ = t.conn.Close()
		t.conn = nil
	}
}

// opening is how it went to open a connection.
type opening struct {
	conn net.Conn
	err  error
}

func begin(open func() (net.Conn, error)) <-chan opening {
	opened := make(chan opening, 1)
	go func() {
		conn, err := open()
		opened <- opening{conn, err}
	}()
	return opened
}

// discard closes a connection that comes when nobody wants it any more.
func discard(opened <-chan opening) {
	if r := <-opened; r.conn != nil {
		_ = r.conn.Close()
	}
}

func (t *Tunnel) open(port int) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != nil {
		select {
		case <-t.conn.CloseChan():
			t.conn = nil
		default:
		}
	}
	if t.conn == nil {
		conn, _, err := t.dialer.Dial(portforward.PortForwardProtocolV1Name)
		if err != nil {
			return nil, err
		}
		t.conn = conn
	}
	t.id++
	stream, err := t.stream(port, t.id)
	if err != nil {
		_ = t.conn.Close() // whatever is wrong with it, the next dial makes another
		t.conn = nil
		return nil, fmt.Errorf("opening a connection to port %d: %w", port, err)
	}
	return stream, nil
}

// stream opens a connection through the port-forward, unless that breaks meanwhile.
func (t *Tunnel) stream(port, id int) (net.Conn, error) {
	conn, address := t.conn, address(fmt.Sprintf("%s/%s:%d", t.namespace, t.pod, port))
	opened := begin(func() (net.Conn, error) { return openStream(conn, address, port, id) })
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case r := <-opened:
		return r.conn, r.err
	case <-conn.CloseChan():
		go discard(opened)
		return nil, errors.New("the port-forward connection was lost")
	case <-timer.C:
		go discard(opened)
		return nil, fmt.Errorf("no response within %s", patience)
	}
}
