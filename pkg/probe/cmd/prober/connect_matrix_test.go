package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// found runs the matrix. In a synctest bubble the clock stands still during network I/O, so the
// number of attempts does not depend on the machine.
func found(t *testing.T, args ...string) map[string]wire.Connection {
	t.Helper()
	var out bytes.Buffer
	if err := matrix(t.Context(), &out, append([]string{"-timeout", "1m", "-patience", "600ms"}, args...)); err != nil {
		t.Fatal(err)
	}
	if strings.Count(out.String(), "\n") != 1 {
		t.Errorf("printed %q, want one line", out.String())
	}
	var decoded wire.Matrix
	if err := json.Unmarshal(out.Bytes(), &decoded); err != nil {
		t.Fatal(err)
	}
	by := map[string]wire.Connection{}
	for _, d := range decoded.Connections {
		by[d.Want+"="+d.Address] = d
	}
	return by
}

func TestMatrix(t *testing.T) {
	open, closed := testutil.Serve(t, func(net.Conn) {}), testprogram.Address(t)
	var by map[string]wire.Connection
	synctest.Test(t, func(t *testing.T) {
		by = found(t, "open="+open, "shut="+closed, "shut="+open, "open="+closed, "try="+closed, "try="+open)
	})
	for name, want := range map[string]bool{"open=" + open: true, "shut=" + open: true, "try=" + open: true, "open=" + closed: false, "shut=" + closed: false, "try=" + closed: false} {
		d, tried := by[name]
		if !tried || d.Open != want || want == (d.Error != "") {
			t.Errorf("%s was found %+v, want open %v", name, d, want)
		}
	}
	// As expected, or tried once.
	for _, name := range []string{"open=" + open, "shut=" + closed, "try=" + closed} {
		if by[name].Attempts != 1 {
			t.Errorf("%s took %d attempts, want 1", name, by[name].Attempts)
		}
	}
	// Not as expected: a policy may not be in force yet.
	for _, name := range []string{"shut=" + open, "open=" + closed} {
		if by[name].Attempts < 2 {
			t.Errorf("%s took %d attempts, want more", name, by[name].Attempts)
		}
	}
}

// An endpoint that accepts connections but never responds may be a proxy without a backend.
func TestMatrixDetectsSilentEndpoints(t *testing.T) {
	silent := testutil.Serve(t, func(net.Conn) {})
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	for address, want := range map[string]bool{silent: true, server.Listener.Addr().String(): false, plain.Listener.Addr().String(): false} {
		if d := found(t, "try="+address)["try="+address]; !d.Open || d.Silent != want {
			t.Errorf("found %+v, want it open, and silent %t", d, want)
		}
	}
}

func TestMatrixWaitsForAnEndpointToOpen(t *testing.T) {
	address := testprogram.Address(t)
	synctest.Test(t, func(t *testing.T) {
		opened := make(chan net.Listener, 1)
		time.AfterFunc(300*time.Millisecond, func() {
			listener, err := net.Listen("tcp", address)
			if err != nil {
				t.Error(err)
			}
			opened <- listener
		})
		// Nothing accepts the connection, so the attempt that opens it lasts for the timeout.
		if d := found(t, "-timeout", "1s", "-patience", "1m", "open="+address)["open="+address]; !d.Open || d.Attempts < 2 {
			t.Errorf("found %+v, want it open at a later attempt", d)
		}
		if listener := <-opened; listener != nil {
			_ = listener.Close()
		}
	})
}

// A policy that is not in force yet must not make an endpoint that is tried once appear open.
func TestMatrixTriesOnceAfterTheOthersAreBlocked(t *testing.T) {
	address := testprogram.Address(t)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	// The port closes during the first attempt, which lasts until its connection is closed.
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = listener.Close()
			_ = conn.Close()
		}
	}()
	by := found(t, "-patience", "1m", "try="+address, "shut="+address)
	if d := by["shut="+address]; d.Open || d.Attempts < 2 {
		t.Errorf("found %+v, want it shut at a later attempt", d)
	}
	if d := by["try="+address]; d.Open || d.Attempts != 1 {
		t.Errorf("found %+v, want it shut at the only attempt", d)
	}
}

func TestMatrixUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"10.1.2.3:8200"}, {"ajar=10.1.2.3:8200"}, {"open=10.1.2.3"}, {"-timeout", "soon", "open=a:1"}} {
		if err := matrix(t.Context(), &bytes.Buffer{}, args); !errors.Is(err, errUsage) {
			t.Errorf("%q returned %v, want a usage error", args, err)
		}
	}
}

func TestInterruptedMatrixPrintsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	if err := matrix(ctx, &out, []string{"shut=" + testprogram.Address(t)}); !errors.Is(err, context.Canceled) || out.Len() > 0 {
		t.Errorf("printed %q (%v), want nothing: an interrupted attempt does not show a blocked endpoint", out.String(), err)
	}
}
