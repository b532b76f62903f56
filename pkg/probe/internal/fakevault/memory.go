package fakevault

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

// NewInMemory starts a server that is reachable only through Dial. It uses no sockets, so a test can use the fake clock
// of testing/synctest, and its measurements do not depend on how busy the machine is.
func NewInMemory(hostname string) *Server {
	s := newServer(hostname)
	s.memory = bufconn.Listen(64 << 10)
	s.Server = &httptest.Server{Listener: listener{s.memory}, Config: &http.Server{Handler: http.HandlerFunc(s.serve), ErrorLog: quiet()}}
	s.start()
	return s
}

// Dial connects to an in-memory server.
func (s *Server) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	s.mu.Lock()
	s.dials++
	refuse := s.refuse
	s.mu.Unlock()
	if refuse != nil {
		return nil, refuse
	}
	return s.memory.DialContext(ctx)
}

// Dials returns the number of connection attempts.
func (s *Server) Dials() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dials
}

// Refuse makes Dial fail with err; nil restores normal behavior.
func (s *Server) Refuse(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuse = err
}

// listener gives an in-memory listener the TCP address that httptest requires.
type listener struct{ *bufconn.Listener }

func (listener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8200} }

// Accept returns a connection whose deadlines are never in the past.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return deferredDeadlineConn{c}, nil
}

// deferredDeadlineConn moves a past deadline, which net/http uses to abort a read, one nanosecond into the future. With a
// timer that is already due, bufconn can time out after the deadline was cleared, and so cancel the next request.
type deferredDeadlineConn struct{ net.Conn }

func (c deferredDeadlineConn) SetReadDeadline(t time.Time) error {
	if now := time.Now(); !t.IsZero() && !t.After(now) {
		t = now.Add(time.Nanosecond)
	}
	return c.Conn.SetReadDeadline(t)
}

// Read reports a timeout as a socket does. TLS treats bufconn's own error as the end of the connection, which would
// then carry only one request.
func (c deferredDeadlineConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	timeout, ok := errors.AsType[net.Error](err)
	if ok && timeout.Timeout() {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}
