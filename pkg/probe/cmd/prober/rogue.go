package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

const (
	// rogueCertTTL is the validity of the rogue server's certificate, far longer than any check.
	rogueCertTTL = 24 * time.Hour
	// rogueConnTimeout bounds a connection, so that one that sends nothing is also counted.
	rogueConnTimeout = 5 * time.Second
)

// rogueCounts are the cumulative counts of what the rogue server received.
type rogueCounts struct {
	Connections int `json:"connections"`
	// Handshakes counts the TLS handshakes that a client began, Completed those
	// in which it accepted the certificate.
	Handshakes int `json:"handshakes"`
	Completed  int `json:"completed"`
	// ApplicationBytes counts the bytes received after a completed handshake or in plaintext. Their content is not
	// kept.
	ApplicationBytes int64 `json:"applicationBytes"`
}

// rogue listens in place of Vault, with an untrusted certificate, and counts what it receives.
type rogue struct {
	ca     []byte // PEM, for a client that chooses to trust it
	config *tls.Config
	out    io.Writer // gets the counts as a line of JSON each time they change

	mu     sync.Mutex
	counts rogueCounts
}

// newRogue creates its own CA and a certificate with the names of a Vault on loopback.
func newRogue(out io.Writer) (*rogue, error) {
	certificate, ca, err := issuer.Loopback("not the CA of this Vault", rogueCertTTL)
	if err != nil {
		return nil, fmt.Errorf("loading the rogue server's certificate: %w", err)
	}
	r := &rogue{ca: ca, out: out}
	r.config = &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{certificate},
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return nil, r.add(rogueCounts{Handshakes: 1})
		},
	}
	return r, nil
}

// runRogue listens at address until ctx is done and prints its counts.
func runRogue(ctx context.Context, log *slog.Logger, out io.Writer, address string) error {
	r, err := newRogue(out)
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("starting the rogue server: %w", err)
	}
	log.Info("listening as a rogue", "address", address)
	return r.serve(ctx, listener)
}

func (r *rogue) serve(ctx context.Context, listener net.Listener) error {
	if err := r.add(rogueCounts{}); err != nil {
		return err
	}
	return accept(ctx, listener, func(conn net.Conn) { r.take(ctx, conn) })
}

// take reads one connection. Errors are ignored, because they only mean that the client gave up.
func (r *rogue) take(ctx context.Context, raw net.Conn) {
	defer raw.Close()
	ctx, cancel := context.WithTimeout(ctx, rogueConnTimeout)
	defer cancel()
	_ = raw.SetDeadline(time.Now().Add(rogueConnTimeout))
	got := rogueCounts{Connections: 1}
	counted := &countedConn{Conn: raw}
	conn := tls.Server(counted, r.config)
	var plain tls.RecordHeaderError
	switch err := conn.HandshakeContext(ctx); {
	case err == nil:
		got.Completed = 1
		got.ApplicationBytes, _ = io.Copy(io.Discard, conn)
	case errors.As(err, &plain):
		_, _ = io.Copy(io.Discard, counted)
		got.ApplicationBytes = counted.read
	}
	_ = r.add(got)
}

// add increments the counts and prints them.
func (r *rogue) add(more rogueCounts) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Connections += more.Connections
	r.counts.Handshakes += more.Handshakes
	r.counts.Completed += more.Completed
	r.counts.ApplicationBytes += more.ApplicationBytes
	if err := json.NewEncoder(r.out).Encode(r.counts); err != nil {
		return fmt.Errorf("printing the rogue server's counters: %w", err)
	}
	return nil
}

// countedConn counts the bytes that were read.
type countedConn struct {
	net.Conn
	read int64
}

func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.read += int64(n)
	return n, err
}
