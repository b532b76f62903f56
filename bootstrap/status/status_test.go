package status

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func get(t *testing.T, b *Board, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	b.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code, w.Body.String()
}

func TestPaths(t *testing.T) {
	b := NewBoard("vault-0")
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	b.now = func() time.Time { return now }
	b.Set(Status{State: "blocked", Why: "secret x is missing", Pod: "vault-0"}, false)
	first := now
	now = now.Add(time.Minute)
	b.Set(Status{State: "blocked", Why: "secret x is missing", Pod: "vault-0"}, false)

	if code, body := get(t, b, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "secret x is missing") {
		t.Errorf("/readyz: %d %s; want 503 with the reason", code, body)
	}
	code, body := get(t, b, "/status")
	var s Status
	if err := json.Unmarshal([]byte(body), &s); err != nil || code != http.StatusOK || !s.Since.Equal(first) {
		t.Errorf("/status: %d %s, error %v; want since %s", code, body, err, first)
	}
	if code, _ := get(t, b, "/healthz"); code != http.StatusOK {
		t.Errorf("/healthz: %d; want 200", code)
	}
	now = now.Add(stuckAfter)
	if code, _ := get(t, b, "/healthz"); code != http.StatusServiceUnavailable {
		t.Errorf("/healthz of a stuck machine: %d; want 503", code)
	}
	b.wasReady()
	if code, _ := get(t, b, "/healthz"); code != http.StatusOK {
		t.Errorf("/healthz of a slow machine in a ready pod: %d; a restart would remove it from the Service", code)
	}
	b.Set(Status{State: "initialised"}, true)
	now = now.Add(stuckAfter)
	if code, _ := get(t, b, "/healthz"); code != http.StatusOK {
		t.Errorf("/healthz with unstored keys: %d; a restart would lose them", code)
	}
}

// The kubelet must kill a hung Vault, but not one that is loading a snapshot.
func TestStarted(t *testing.T) {
	for name, tt := range map[string]struct {
		s              Status
		before, probed time.Duration // time in that state before and since the first probe
		want           int
	}{
		"not heard of yet":                {Status{State: "connecting"}, 0, time.Minute, http.StatusServiceUnavailable},
		"hangs since it was started":      {Status{State: "connecting"}, 0, hungAfter, http.StatusOK},
		"its image took long to pull":     {Status{State: "connecting"}, time.Hour, time.Minute, http.StatusServiceUnavailable},
		"empty, a snapshot may come":      {Status{State: "waiting", Answers: true}, 0, time.Hour, http.StatusServiceUnavailable},
		"open with the keys of a restore": {Status{State: "waiting", Answers: true, Initialised: true, Restore: true}, 0, 0, http.StatusServiceUnavailable},
		"silent, because it loads":        {Status{State: "connecting", Initialised: true, Restore: true}, 0, time.Hour, http.StatusServiceUnavailable},
		"loads, and the sidecar is new":   {Status{State: "connecting", Restore: true}, 0, time.Hour, http.StatusServiceUnavailable},
		"sealed, with data":               {Status{State: "keys-stored", Answers: true, Initialised: true, Sealed: true}, 0, 0, http.StatusOK},
		"silent, with data":               {Status{State: "connecting", Initialised: true}, 0, 0, http.StatusOK},
	} {
		b := NewBoard("vault-0")
		now := time.Now()
		b.now = func() time.Time { return now }
		b.Set(tt.s, false)
		now = now.Add(tt.before)
		code, body := get(t, b, "/status?started")
		for end := now.Add(tt.probed); now.Before(end); {
			now = now.Add(probePause)
			code, body = get(t, b, "/status?started")
		}
		if code != tt.want || !strings.Contains(body, tt.s.State) {
			t.Errorf("%s: %d %s, want %d", name, code, body, tt.want)
		}
		if code, _ := get(t, b, "/status"); code != http.StatusOK {
			t.Errorf("%s: /status: %d, want 200 without the started parameter", name, code)
		}
	}
}

func TestStartupProbeProtectsTheCopyOfARecovery(t *testing.T) {
	for copying, want := range map[bool]int{true: http.StatusServiceUnavailable, false: http.StatusOK} {
		b := NewBoard("vault-0")
		b.Surround(Surroundings{Recovery: recoveryRequest(copying)})
		b.Set(Status{State: "connecting", Initialised: true}, false)
		code, _ := get(t, b, "/status?started")
		if code != want {
			t.Errorf("copying %t: got %d, want %d", copying, code, want)
		}
	}
}

func TestServe(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	ca, err := issuer.NewCA("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	renew := func(at time.Time) {
		pair, err := ca.Server("vault", []string{"127.0.0.1"}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		for file, content := range map[string][]byte{key: pair.Key, cert: pair.Cert} {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(file, at, at); err != nil {
				t.Fatal(err)
			}
		}
	}
	log := slog.New(slog.DiscardHandler)
	if err := Serve(t.Context(), "127.0.0.1:0", cert, key, http.NotFoundHandler(), log); err == nil || !strings.Contains(err.Error(), "-tls-cert") {
		t.Errorf("without a certificate: error %v; want one that names the flag", err)
	}
	start := time.Now()
	renew(start)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := Serve(t.Context(), taken.Addr().String(), cert, key, http.NotFoundHandler(), log); err == nil || !strings.Contains(err.Error(), "-listen") {
		t.Errorf("on a taken port: error %v; want one that names the flag", err)
	}
	address := taken.Addr().String()
	if err := taken.Close(); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- Serve(ctx, address, cert, key, NewBoard("vault-0").Handler(), log) }()
	first := serial(t, address, ca.PEM())
	renew(start.Add(time.Second))
	if second := serial(t, address, ca.PEM()); second.Cmp(first) == 0 {
		t.Error("the renewed certificate is not served")
	}
	if err := os.WriteFile(cert, []byte("junk"), 0o600); err != nil {
		t.Fatal(err)
	}
	serial(t, address, ca.PEM()) // the old one stays in use
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// serial waits for the listener and returns its certificate's serial number.
func serial(t *testing.T, address string, ca []byte) *big.Int {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	var conn *tls.Conn
	testutil.Retry(t, "a connection to "+address, func() (err error) {
		conn, err = tls.Dial("tcp", address, &tls.Config{RootCAs: roots})
		return err
	})
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber
}

type recoveryRequest bool

func (r recoveryRequest) RecoveryRequested() bool { return bool(r) }
