package terraform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// relay is a TCP proxy on loopback that forwards each connection through dial. TLS remains end to end.
type relay struct {
	listener net.Listener
	dial     func(context.Context) (net.Conn, error)
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

// listen starts a relay, which serves until stop is called.
func listen(ctx context.Context, dial func(context.Context) (net.Conn, error)) (*relay, error) {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("opening a loopback port to forward to Vault: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &relay{listener: listener, dial: dial, cancel: cancel}
	r.done.Go(func() { r.serve(ctx) })
	return r, nil
}

// url returns the base URL at which the relay serves Vault.
func (r *relay) url() string { return "https://" + r.listener.Addr().String() }

func (r *relay) serve(ctx context.Context) {
	for {
		near, err := r.listener.Accept()
		if err != nil {
			return // stopped
		}
		r.done.Go(func() { r.forward(ctx, near) })
	}
}

// forward proxies a connection to Vault. If the dial fails, it closes the client's connection.
func (r *relay) forward(ctx context.Context, near net.Conn) {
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

// stop closes the port and all connections.
func (r *relay) stop() {
	r.cancel()
	_ = r.listener.Close()
	r.done.Wait()
}
