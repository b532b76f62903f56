package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// The expectations for an endpoint, which determine how it is tested.
const (
	wantOpen    = "open" // retried until it connects
	wantBlocked = "shut" // retried until it fails to connect
	wantNone    = "try"  // tried once, after the others
)

// retryInterval is the pause between two attempts on one endpoint.
const retryInterval = 250 * time.Millisecond

// timeouts bounds one attempt, and all attempts on one endpoint.
type timeouts struct{ timeout, retryTimeout time.Duration }

// matrix tests the endpoints in args and prints the results. A NetworkPolicy, and the pod's own network, may take a
// moment to learn about a new pod. The endpoints that should be open are therefore tested first, and blocked ones
// count only afterward. Those that are tried once come last, when a blocked endpoint has shown that the policies are
// in force.
func matrix(ctx context.Context, out io.Writer, args []string) error {
	flags := flag.NewFlagSet("matrix", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	timeout := flags.Duration("timeout", time.Second, "")
	// On a busy node, the network has taken 13 s to learn a new pod's address.
	retryTimeout := flags.Duration("patience", 25*time.Second, "")
	if err := flags.Parse(args); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	found, err := parseEndpoints(flags.Args())
	if err != nil {
		return err
	}
	p := timeouts{timeout: *timeout, retryTimeout: *retryTimeout}
	for _, want := range []string{wantOpen, wantBlocked, wantNone} {
		var checks sync.WaitGroup
		for i, d := range found {
			if d.Want == want {
				checks.Go(func() { found[i] = checkEndpoint(ctx, p, d) })
			}
		}
		checks.Wait()
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("trying %d addresses: %w", len(found), err)
	}
	if err := json.NewEncoder(out).Encode(wire.Matrix{Connections: found}); err != nil {
		return fmt.Errorf("printing the results: %w", err)
	}
	return nil
}

// parseEndpoints parses arguments such as open=10.1.2.3:8200.
func parseEndpoints(args []string) ([]wire.Connection, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("%w: matrix requires addresses, such as open=10.1.2.3:8200", errUsage)
	}
	found := make([]wire.Connection, 0, len(args))
	for _, arg := range args {
		want, address, _ := strings.Cut(arg, "=")
		if want != wantOpen && want != wantBlocked && want != wantNone {
			return nil, fmt.Errorf("%w: %q must start with open=, shut= or try=", errUsage, arg)
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, fmt.Errorf("%w: %q is not HOST:PORT", errUsage, address)
		}
		found = append(found, wire.Connection{Address: address, Want: want})
	}
	return found, nil
}

// checkEndpoint retries one endpoint until the result is as expected or the retry timeout expires.
func checkEndpoint(ctx context.Context, p timeouts, d wire.Connection) wire.Connection {
	began := time.Now()
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	received := false
	for {
		answered, err := tryConnect(ctx, d.Address, p.timeout)
		received = received || answered
		d.Open, d.Silent, d.Error = err == nil, err == nil && !received, ""
		if err != nil {
			d.Error = err.Error()
		}
		d.Attempts++
		d.Millis = time.Since(began).Milliseconds()
		if d.Want == wantNone || d.Open == (d.Want == wantOpen) || time.Since(began) >= p.retryTimeout {
			return d
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return d
		}
	}
}

// tryConnect opens a TCP connection and reports whether the peer responds on it.
func tryConnect(ctx context.Context, address string, timeout time.Duration) (answered bool, err error) {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		// The caller knows the address, so return only the cause.
		if op, ok := errors.AsType[*net.OpError](err); ok {
			return false, op.Err
		}
		return false, err
	}
	defer conn.Close()
	return responds(conn, timeout), nil
}

// responds reports whether the peer sends anything in response to a TLS handshake. Both TLS and plain HTTP servers do.
// A service mesh proxy, which also accepts connections that it cannot forward, does not.
func responds(conn net.Conn, timeout time.Duration) bool {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return false
	}
	counted := &countedConn{Conn: conn}
	_ = tls.Client(counted, &tls.Config{InsecureSkipVerify: true}).Handshake() // the content of the response does not matter
	return counted.read > 0
}
