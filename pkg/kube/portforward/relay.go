package portforward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// Relay is a TCP proxy on loopback that forwards each connection through dial. TLS remains end to end.
type Relay struct {
	listener net.Listener
	dial     func(context.Context) (net.Conn, error)
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

// Listen starts a relay, which serves until Stop is called.
func Listen(ctx context.Context, dial func(context.Context) (net.Conn, error)) (*Relay, error) {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("opening a loopback port: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &Relay{listener: listener, dial: dial, cancel: cancel}
	r.done.Go(func() { r.serve(ctx) })
	return r, nil
}

// Address returns the HOST:PORT of the relay.
func (r *Relay) Address() string { return r.listener.Addr().String() }

func (r *Relay) serve(ctx context.Context) {
	for {
		near, err := r.listener.Accept()
		if err != nil {
			return // stopped
		}
		r.done.Go(func() { r.forward(ctx, near) })
	}
}

// forward proxies a connection. If the dial fails, it closes the client's connection.
func (r *Relay) forward(ctx context.Context, near net.Conn) {
	defer near.Close()
	far, err := r.dial(ctx)
	if err != nil {
		return
	}
	defer far.Close()
	// Unblock both copies when the relay stops.
	unhook := context.AfterFunc(ctx, func() { _ = errors.Join(near.Close(), far.Close()) })
	defer unhook()
	var both sync.WaitGroup
	both.Go(func() { copyAndClose(far, near) })
	both.Go(func() { copyAndClose(near, far) })
	both.Wait()
}

// copyAndClose copies until EOF and then closes the write side of the destination.
func copyAndClose(to, from net.Conn) {
	_, _ = io.Copy(to, from) // a closed connection is not a relay failure
	if half, can := to.(interface{ CloseWrite() error }); can {
		_ = half.CloseWrite()
		return
	}
	_ = to.Close()
}

// Stop closes the port and all connections.
func (r *Relay) Stop() {
	r.cancel()
	_ = r.listener.Close()
	r.done.Wait()
}
