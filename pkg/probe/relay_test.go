package probe

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"
)

// relay forwards connections to a server. After drop it silently discards all traffic. After open it resets the
// existing connections and forwards new ones.
type relay struct {
	listener net.Listener
	dial     func(context.Context) (net.Conn, error)
	running  sync.WaitGroup

	mu     sync.Mutex
	closed bool
	conns  map[net.Conn]bool
}

func newRelay(t testing.TB, listener net.Listener, dial func(context.Context) (net.Conn, error)) *relay {
	t.Helper()
	r := &relay{listener: listener, dial: dial, conns: map[net.Conn]bool{}}
	r.running.Go(func() { r.accept(t.Context()) })
	t.Cleanup(func() {
		_ = listener.Close()
		r.open()
		r.running.Wait()
	})
	return r
}

func (r *relay) accept(ctx context.Context) {
	for {
		near, err := r.listener.Accept()
		if err != nil {
			return // the listener is closed
		}
		far, err := r.dial(ctx)
		if err != nil {
			_ = near.Close()
			continue
		}
		r.mu.Lock()
		r.conns[near], r.conns[far] = true, true
		r.mu.Unlock()
		r.running.Go(func() { r.carry(near, far) })
		r.running.Go(func() { r.carry(far, near) })
	}
}

// carry copies data from one connection to the other.
func (r *relay) carry(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		r.mu.Lock()
		closed := r.closed
		r.mu.Unlock()
		if closed {
			return // dropped; the connection stays open but receives nothing more
		}
		if n > 0 {
			_, _ = to.Write(buf[:n]) // a peer that is gone has closed its side
		}
		if err != nil {
			_, _ = from.Close(), to.Close()
			return
		}
	}
}

// drop blocks all traffic from now on.
func (r *relay) drop() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	return time.Now()
}

// open resets all connections and lets new ones pass.
func (r *relay) open() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.conns {
		if tcp, ok := c.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // send RST instead of FIN
		}
		_ = c.Close()
	}
	clear(r.conns)
	r.closed = false
	return time.Now()
}
