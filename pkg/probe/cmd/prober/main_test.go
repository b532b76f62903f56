package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestConnectAndServe(t *testing.T) {
	address := testprogram.Address(t)
	_, port, _ := net.SplitHostPort(address)
	log := slog.New(slog.DiscardHandler)
	if err := command(t.Context(), log, []string{"connect", address, "-timeout", "200ms"}); err == nil || errors.Is(err, errUsage) {
		t.Errorf("connecting to a closed port returned %v, want a failure", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- command(ctx, log, []string{"serve", "-tcp", port}) }()
	testutil.Retry(t, "a connection to a port that is served", func() error {
		return command(t.Context(), log, []string{"connect", "-timeout", "1s", address})
	})
	if err := command(t.Context(), log, []string{"serve", "-tcp", port}); err == nil {
		t.Error("a port was served twice")
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("serving ended with %v", err)
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"fly"}, {"proxy"}, {"connect"}, {"connect", "nowhere"}, {"connect", "a:1", "-timeout", "soon"}, {"run", "-x"}} {
		if err := command(t.Context(), slog.New(slog.DiscardHandler), args); !errors.Is(err, errUsage) {
			t.Errorf("%q returned %v, want a usage error", args, err)
		}
	}
}
