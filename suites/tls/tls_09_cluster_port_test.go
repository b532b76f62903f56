package tls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// clusterServer imitates Vault's cluster port: it requires a known protocol and a client certificate from its CA.
func clusterServer(t *testing.T, edit func(*tls.Config)) dial {
	t.Helper()
	certificate, pair := certified(t, time.Hour, "localhost")
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pair.CA)
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		for _, protocol := range hello.SupportedProtos {
			if protocol == raftALPN || protocol == forwardingALPN {
				return &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{protocol}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool}, nil
			}
		}
		return nil, errors.New("unknown protocol")
	}
	if edit != nil {
		config.Certificates = []tls.Certificate{certificate}
		edit(config)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go hold(listener)
	return to(listener.Addr().String())
}

// hold accepts connections and keeps them open without responding.
func hold(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			_, _ = io.Copy(io.Discard, conn)
		}()
	}
}

func plainServer(t *testing.T) dial {
	t.Helper()
	return to(testutil.Serve(t, func(conn net.Conn) { _, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\nhello") }))
}

func TestIntrudersAreKeptOut(t *testing.T) {
	untrusted, err := untrustedCertificate()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		at   dial
		want string
	}{
		"as Vault does":         {clusterServer(t, nil), ""},
		"asks for no client":    {clusterServer(t, func(c *tls.Config) { c.GetConfigForClient = nil }), "accepted TLS without ALPN"},
		"takes any certificate": {clusterServer(t, func(c *tls.Config) { c.GetConfigForClient, c.ClientAuth = nil, tls.RequireAnyClientCert }), "accepted TLS with an unknown protocol"},
		"1.2, any certificate": {clusterServer(t, func(c *tls.Config) {
			c.GetConfigForClient, c.ClientAuth, c.MaxVersion = nil, tls.RequireAnyClientCert, tls.VersionTLS12
		}), "accepted TLS with an unknown protocol"},
		"does not verify the CA": {clusterServer(t, func(c *tls.Config) {
			c.GetConfigForClient, c.ClientAuth, c.NextProtos = nil, tls.RequireAnyClientCert, []string{raftALPN}
		}), "accepted"},
		"speaks in clear": {plainServer(t), "with status 200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var failed error
			for _, attempt := range intrusions(untrusted) {
				got, err := attempt.try(t.Context(), c.at)
				if err != nil {
					t.Fatalf("%s: %v", attempt.what, err)
				}
				if failed = mismatch(t, got, beRejected("vault-0", attempt.what)); failed != nil {
					break
				}
			}
			testutil.WantError(t, name, failed, c.want)
		})
	}
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	for name, noListener := range map[string]dial{"a port": to(closed.Addr().String()), "a port-forward": forwarded(false), "a port-forward that broke first": forwarded(true)} {
		for _, attempt := range intrusions(untrusted) {
			if _, err := attempt.try(t.Context(), noListener); !isRefused(err) || !isUnreachable(err) && name != "a port" {
				t.Errorf("%s through %s: got %v, want connection refused", attempt.what, name, err)
			}
		}
	}
}

// forward simulates a port-forward to a closed port. It opens successfully, and the kubelet's error appears on the
// first read. A write may fail earlier.
type forward struct {
	net.Conn
	broke bool
}

func forwarded(broke bool) dial {
	return func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		return &forward{near, broke}, nil
	}
}

func (f *forward) Write(p []byte) (int, error) {
	if f.broke {
		return 0, errors.New("stream reset")
	}
	return f.Conn.Write(p)
}

func (f *forward) Read([]byte) (int, error) {
	return 0, errors.New("error forwarding port 8201 to pod x: failed to connect to localhost:8201 inside namespace y: dial tcp4 127.0.0.1:8201: connect: connection refused")
}
