package portforward

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/streaming/pkg/httpstream"
)

// reasonAfter is how long a closed connection waits for the reason, which arrives on the error stream.
const reasonAfter = 100 * time.Millisecond

// PodDialer connects to pods without a port-forward. The Transport of a rest.Config implements it if it serves a
// fake cluster from memory, because client-go opens a socket for every port-forward.
type PodDialer interface {
	DialPod(ctx context.Context, namespace, pod string, port int) (net.Conn, error)
}

// Dial opens a single connection to a port of a pod, with a port-forward that ends with it.
func Dial(ctx context.Context, config *rest.Config, client kubernetes.Interface, namespace, pod string, port int) (net.Conn, error) {
	if dialer, ok := config.Transport.(PodDialer); ok {
		return dialer.DialPod(ctx, namespace, pod, port)
	}
	t, err := New(config, client, namespace, pod)
	if err != nil {
		return nil, err
	}
	return t.dialSingle(ctx, port)
}

// dialSingle ties the tunnel to the connection. Closing the tunnel when ctx ends would miss a port-forward that opens
// afterward, and each leaked one keeps sending pings through the API server and the kubelet.
func (t *Tunnel) dialSingle(ctx context.Context, port int) (net.Conn, error) {
	return t.await(ctx, func() (net.Conn, error) {
		conn, err := t.open(port)
		if err != nil {
			t.Close()
			return nil, err
		}
		return &single{Conn: conn, tunnel: t}, nil
	})
}

type single struct {
	net.Conn
	tunnel *Tunnel
}

func (s *single) Close() error {
	err := s.Conn.Close()
	s.tunnel.Close()
	return err
}

// stream implements net.Conn with a data stream and an error stream.
type stream struct {
	httpstream.Stream
	conn    httpstream.Connection
	faults  httpstream.Stream
	address address

	errorRead chan struct{} // closed when refuse is final
	refuse    error         // the error that the kubelet reported

	mu    sync.Mutex
	timer *time.Timer
	once  sync.Once

	expired atomic.Bool // the deadline closed the connection
}

// openStream opens the pair of streams for one connection.
func openStream(conn httpstream.Connection, address address, port, id int) (net.Conn, error) {
	headers := http.Header{}
	headers.Set(corev1.PortHeader, strconv.Itoa(port))
	headers.Set(corev1.PortForwardRequestIDHeader, strconv.Itoa(id))
	headers.Set(corev1.StreamType, corev1.StreamTypeError)
	faults, err := conn.CreateStream(headers)
	if err != nil {
		return nil, err
	}
	_ = faults.Close() // nothing is sent on it
	headers.Set(corev1.StreamType, corev1.StreamTypeData)
	data, err := conn.CreateStream(headers)
	if err != nil {
		conn.RemoveStreams(faults)
		return nil, err
	}
	s := &stream{Stream: data, conn: conn, faults: faults, address: address, errorRead: make(chan struct{})}
	go s.readError()
	return s, nil
}

// readError reads the error stream, and closes the connection if the kubelet reports an error.
func (s *stream) readError() {
	text, err := io.ReadAll(s.faults)
	if err == nil && len(text) > 0 {
		s.refuse = errors.New(string(text))
	}
	close(s.errorRead)
	if s.refuse != nil {
		_ = s.Close()
	}
}

// Read prefers the deadline or the kubelet's reason ("connection refused") to a bare EOF, which callers would take
// for a server that closed the connection.
func (s *stream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if n > 0 || err == nil {
		return n, err
	}
	if s.expired.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	select {
	case <-s.errorRead:
		if s.refuse != nil {
			return 0, s.refuse
		}
	case <-time.After(reasonAfter):
	}
	return 0, err
}

func (s *stream) Close() error {
	var err error
	s.once.Do(func() {
		s.mu.Lock()
		if s.timer != nil {
			s.timer.Stop()
		}
		s.mu.Unlock()
		err = errors.Join(s.Reset(), s.faults.Reset())
		s.conn.RemoveStreams(s.Stream, s.faults)
	})
	return err
}

// SetDeadline closes the connection at the deadline, because streams do not support deadlines.
func (s *stream) SetDeadline(at time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	if !at.IsZero() {
		s.timer = time.AfterFunc(time.Until(at), func() {
			s.expired.Store(true)
			_ = s.Close()
		})
	}
	return nil
}

func (s *stream) SetReadDeadline(at time.Time) error  { return s.SetDeadline(at) }
func (s *stream) SetWriteDeadline(at time.Time) error { return s.SetDeadline(at) }
func (s *stream) LocalAddr() net.Addr                 { return s.address }
func (s *stream) RemoteAddr() net.Addr                { return s.address }

// address is NAMESPACE/POD:PORT.
type address string

func (address) Network() string  { return "port-forward" }
func (a address) String() string { return string(a) }
