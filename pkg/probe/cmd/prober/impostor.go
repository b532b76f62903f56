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
	"net/http"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// impostorCounts are an impostor's cumulative request counts.
type impostorCounts struct {
	// Answered counts the requests of clients that accepted the certificate, Refused the failed handshakes.
	Answered int `json:"answered"`
	Refused  int `json:"refused"`
}

// impostor responds like a healthy Vault, with a certificate from an untrusted CA.
type impostor struct {
	ca  []byte    // PEM, for a client that chooses to trust it
	out io.Writer // gets the counts as a line of JSON each time they change

	mu     sync.Mutex
	counts impostorCounts
}

// healthy is the response to every request.
const healthy = `{"initialized":true,"sealed":false,"standby":true,"performance_standby":false,"version":"0.0.0","cluster_name":"impostor"}`

// impersonate listens at address until ctx is done and prints what it counts.
func impersonate(ctx context.Context, log *slog.Logger, out io.Writer, address string) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("listening as an impostor: %w", err)
	}
	log.Info("listening as an impostor", "address", address)
	return (&impostor{out: out}).serve(ctx, listener)
}

func (i *impostor) serve(ctx context.Context, listener net.Listener) error {
	certificate, ca, err := issuer.Loopback("not the CA of this Vault", rogueCertTTL)
	if err != nil {
		return fmt.Errorf("loading the impostor's certificate: %w", err)
	}
	i.ca = ca
	if err := i.add(impostorCounts{}); err != nil {
		return err
	}
	server := &http.Server{
		TLSConfig:         &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}},
		Handler:           http.HandlerFunc(i.answer),
		ReadHeaderTimeout: 5 * time.Second,
		// The error log is the only place where the server reports a failed handshake.
		ErrorLog: slog.NewLogLogger(refusals{i}, slog.LevelWarn),
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ServeTLS(listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving as an impostor: %w", err)
	}
	return nil
}

func (i *impostor) answer(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, healthy) // the client may have disconnected
	_ = i.add(impostorCounts{Answered: 1})
}

// add increments the counts and prints them.
func (i *impostor) add(more impostorCounts) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.counts.Answered += more.Answered
	i.counts.Refused += more.Refused
	if err := json.NewEncoder(i.out).Encode(i.counts); err != nil {
		return fmt.Errorf("printing the impostor's counters: %w", err)
	}
	return nil
}

// refusals counts the handshake errors that the server logs.
type refusals struct{ of *impostor }

func (r refusals) Enabled(context.Context, slog.Level) bool { return true }
func (r refusals) Handle(context.Context, slog.Record) error {
	return r.of.add(impostorCounts{Refused: 1})
}
func (r refusals) WithAttrs([]slog.Attr) slog.Handler { return r }
func (r refusals) WithGroup(string) slog.Handler      { return r }
