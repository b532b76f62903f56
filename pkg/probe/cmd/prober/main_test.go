package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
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

// TestReleasedFlags passes each command all flags that 587d857 and 9dbfe9e had, followed by -h. The result is
// flag.ErrHelp only if every flag accepts its value.
func TestReleasedFlags(t *testing.T) {
	for _, args := range []string{
		"run", "serve -tcp=8080", "connect a:1 -timeout=1s", "matrix -timeout=1s -patience=25s",
		"rogue -listen=127.0.0.1:8200", "impostor -listen=127.0.0.1:8200", "capture -ip=10.0.0.1 -find=a=b",
	} {
		if err := command(t.Context(), slog.New(slog.DiscardHandler), append(strings.Fields(args), "-h")); !errors.Is(err, flag.ErrHelp) {
			t.Errorf("prober no longer takes %q, as the release did: %v", args, err)
		}
	}
}
