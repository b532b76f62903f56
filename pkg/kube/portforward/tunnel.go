// Package portforward opens connections to pods through the API server, for callers outside the
// pod network. Unlike kubectl, it opens a local port, which other users of this machine could connect to, only for
// a [Relay].
// Not intended for use outside vaultproof.
package portforward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

// openTimeout limits opening a connection through an established port-forward. The library would wait for 30 s if
// the port-forward broke at that moment.
const openTimeout = 5 * time.Second

// Tunnel is one port-forward that carries any number of connections to a pod. If it breaks, the next Dial reopens it.
type Tunnel struct {
	namespace, pod string
	dialer         httpstream.Dialer

	mu   sync.Mutex
	conn httpstream.Connection
	id   int
}

// New prepares a port-forward, without sending a request.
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

// refusesWebSocket reports whether an API server, or a proxy in front of it, may support only SPDY. The WebSocket
// dialer uses the error types of k8s.io/streaming, which the identically named helpers of apimachinery do not recognize.
func refusesWebSocket(err error) bool {
	return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
}

// Dial opens a connection to a port of the pod. To the pod, it comes from the loopback address. If nothing listens on
// the port, the first read fails.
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

// Close closes the port-forward and its connections. It does not block, because a dial holds the lock until the API
// server responds, which can take minutes after a lost connection.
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

// hangUp closes the port-forward and releases t.mu, which the caller must hold.
func (t *Tunnel) hangUp() {
	defer t.mu.Unlock()
	if t.conn != nil {
		_ = t.conn.Close()
		t.conn = nil
	}
}

// opening is the result of opening a connection.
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

// discard closes a connection that opens after the caller has given up.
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
		_ = t.conn.Close() // the next dial opens a new port-forward
		t.conn = nil
		return nil, fmt.Errorf("opening a connection to port %d: %w", port, err)
	}
	return stream, nil
}

// stream opens a connection through the port-forward. It fails if the port-forward breaks in the meantime.
func (t *Tunnel) stream(port, id int) (net.Conn, error) {
	conn, address := t.conn, address(fmt.Sprintf("%s/%s:%d", t.namespace, t.pod, port))
	opened := begin(func() (net.Conn, error) { return openStream(conn, address, port, id) })
	timer := time.NewTimer(openTimeout)
	defer timer.Stop()
	select {
	case r := <-opened:
		return r.conn, r.err
	case <-conn.CloseChan():
		go discard(opened)
		return nil, errors.New("the port-forward connection was lost")
	case <-timer.C:
		go discard(opened)
		return nil, fmt.Errorf("no response within %s", openTimeout)
	}
}

// upgradeFunc is a spdy.Upgrader. It is generic because that interface returns a deprecated type.
type upgradeFunc[Connection any] func(*http.Response) (Connection, error)

// withTypedDenials returns a denied upgrade as an error that apierrors.IsForbidden recognizes. The library keeps only its
// text, and callers must distinguish a missing permission from an unreachable pod.
func withTypedDenials[Connection any](upgrade func(*http.Response) (Connection, error)) upgradeFunc[Connection] {
	return upgrade
}

func (upgrade upgradeFunc[Connection]) NewConnection(response *http.Response) (none Connection, err error) {
	if response.StatusCode != http.StatusForbidden {
		return upgrade(response)
	}
	defer response.Body.Close()
	// A proxy in front of the API server may send another body, which leaves this message.
	status := metav1.Status{Message: response.Status}
	_ = json.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(&status)
	status.Status, status.Code, status.Reason = metav1.StatusFailure, http.StatusForbidden, metav1.StatusReasonForbidden
	return none, &apierrors.StatusError{ErrStatus: status}
}
