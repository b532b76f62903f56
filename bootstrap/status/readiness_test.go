package status

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// listener is a fake Vault with a fixed seal status and a replaceable certificate. In a synctest bubble, it
// stops the clock while it listens, so no request can exceed probeTimeout.
type listener struct {
	t      *testing.T
	url    string
	served atomic.Pointer[tls.Certificate]
	seal   string
	close  func()
}

func listen(t *testing.T, seal string) *listener {
	t.Helper()
	l := &listener{t: t, seal: seal}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, l.seal) }))
	server.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return l.served.Load(), nil }}
	server.Config.ErrorLog = nil
	server.StartTLS()
	t.Cleanup(server.Close)
	l.url, l.close = server.URL, server.Close
	return l
}

// serve issues a certificate from ca for new connections.
func (l *listener) serve(ca *issuer.CA) {
	l.t.Helper()
	pair, err := ca.Server("vault", []string{"localhost"}, time.Hour)
	if err != nil {
		l.t.Fatal(err)
	}
	served, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		l.t.Fatal(err)
	}
	l.served.Store(&served)
}

// environment returns Surroundings that reach the listener and trust ca.
func (l *listener) environment(ca *issuer.CA) Surroundings {
	l.t.Helper()
	dir := l.t.TempDir()
	caFile := filepath.Join(dir, "ca.crt")
	if err := os.WriteFile(caFile, ca.PEM(), 0o600); err != nil {
		l.t.Fatal(err)
	}
	own, err := vault.New(l.url, caFile, "localhost")
	if err == nil {
		own, err = own.Fresh()
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return Surroundings{Vault: own, CatchUp: &standby{}, StorageDir: dir}
}

func authority(t *testing.T) *issuer.CA {
	t.Helper()
	ca, err := issuer.NewCA("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

const (
	open         = `{"initialized":true,"sealed":false,"t":3,"n":5}`
	sealedStatus = `{"initialized":true,"sealed":true,"t":3,"n":5}`
	empty        = `{"initialized":false,"sealed":true}`
	expelled     = `{"initialized":true,"sealed":false,"removed_from_cluster":true}`
)

// Unlike Status.Ready, /readyz ignores the key store and provisioning.
func TestReadinessDependsOnlyOnLocalVault(t *testing.T) {
	synctest.Test(t, testReadinessDependsOnlyOnLocalVault)
}

func testReadinessDependsOnlyOnLocalVault(t *testing.T) {
	ca, other := authority(t), authority(t)
	for name, c := range map[string]struct {
		seal    string
		serves  *issuer.CA
		machine Status
		want    string // in the reason; ready if empty
	}{
		"open":                      {open, ca, Status{State: "serving", Ready: true}, ""},
		"open, and custody is down": {open, ca, Status{State: "unsealed", Why: "provisioning is not through: custody does not answer"}, ""},
		"sealed":                    {sealedStatus, ca, Status{State: "serving", Ready: true}, "sealed"},
		"empty":                     {empty, ca, Status{}, "not initialized"},
		"removed":                   {expelled, ca, Status{}, "removed"},
		"open, without its data":    {open, ca, Status{State: "blocked", Restore: true}, "restore"},
		"open, last seen empty":     {open, ca, Status{State: "uninitialised", Answers: true}, "was empty"},
		"open, by an unknown CA":    {open, other, Status{State: "serving", Ready: true}, "x509"},
		"invalid response":          {"junk", ca, Status{State: "serving", Ready: true}, "seal status"},
	} {
		l := listen(t, c.seal)
		l.serve(c.serves)
		b := NewBoard("vault-0")
		b.Surround(l.environment(ca))
		b.Set(c.machine, false)
		code, body := get(t, b, "/readyz")
		if want := map[bool]int{true: http.StatusOK, false: http.StatusServiceUnavailable}[c.want == ""]; code != want || !strings.Contains(body, c.want) {
			t.Errorf("%s: %d %s; want %d and %q", name, code, body, want, c.want)
		}
	}
	if code, body := get(t, NewBoard("vault-0"), "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "just started") {
		t.Errorf("before Vault was looked at: %d %s", code, body)
	}
}

// standby is a fake CatchUp.
type standby struct {
	lacks     error
	shutCalls int // number of Shut calls
}

func (s *standby) Behind(context.Context) error { return s.lacks }
func (s *standby) Shut()                        { s.shutCalls++ }

// An unsealed Vault that lags is not ready, and a sealed one must catch up again.
func TestReadyWhenCaughtUp(t *testing.T) { synctest.Test(t, testReadyWhenCaughtUp) }

func testReadyWhenCaughtUp(t *testing.T) {
	ca := authority(t)
	for name, c := range map[string]struct {
		seal      string
		code      int
		shutCalls int
	}{
		"open":                    {open, http.StatusServiceUnavailable, 0},
		"sealed":                  {sealedStatus, http.StatusServiceUnavailable, 1},
		"gone":                    {"", http.StatusServiceUnavailable, 1},
		"temporarily no response": {"junk", http.StatusServiceUnavailable, 0},
	} {
		l := listen(t, c.seal)
		l.serve(ca)
		if c.seal == "" {
			l.close()
		}
		around, gate := l.environment(ca), &standby{lacks: errors.New("lacks 45 entries")}
		around.CatchUp = gate
		b := NewBoard("vault-0")
		b.Surround(around)
		code, body := get(t, b, "/readyz")
		if code != c.code || gate.shutCalls != c.shutCalls || strings.Contains(body, "45 entries") != (name == "open") {
			t.Errorf("%s: %d %s, shut %d times; want %d, shut %d times", name, code, body, gate.shutCalls, c.code, c.shutCalls)
		}
	}
}

// Readiness must not rely on an existing connection.
func TestUntrustedCertificateIsNotReady(t *testing.T) {
	synctest.Test(t, testUntrustedCertificateIsNotReady)
}

func testUntrustedCertificateIsNotReady(t *testing.T) {
	ca := authority(t)
	l := listen(t, open)
	l.serve(ca)
	b := NewBoard("vault-0")
	b.Surround(l.environment(ca))
	if code, body := get(t, b, "/readyz"); code != http.StatusOK {
		t.Fatalf("%d %s", code, body)
	}
	l.serve(ca)
	if code, body := get(t, b, "/readyz"); code != http.StatusOK {
		t.Errorf("after a renewal: %d %s", code, body)
	}
	l.serve(authority(t))
	if code, body := get(t, b, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "x509") {
		t.Errorf("with a certificate of another CA: %d %s", code, body)
	}
}

// silent is a Vault that never responds.
type silent struct{ Vault }

func (silent) SealStatus(ctx context.Context) (vault.Seal, error) {
	<-ctx.Done()
	return vault.Seal{}, ctx.Err()
}

func TestReadyDoesNotWaitForLong(t *testing.T) { synctest.Test(t, testReadyDoesNotWaitForLong) }

func testReadyDoesNotWaitForLong(t *testing.T) {
	b := NewBoard("vault-0")
	b.Surround(Surroundings{Vault: silent{}, CatchUp: &standby{}})
	ctx, cancel := context.WithTimeout(t.Context(), probeTimeout+10*time.Second)
	defer cancel()
	if err := b.unready(ctx, 0); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		t.Errorf("got %v, want an end after %s", err, probeTimeout)
	}
}

func TestSurroundings(t *testing.T) { synctest.Test(t, testSurroundings) }

func testSurroundings(t *testing.T) {
	ca := authority(t)
	l := listen(t, open)
	l.serve(ca)
	s := l.environment(ca)
	if n := testutil.CollectAndCount(s); n != 3 {
		t.Errorf("%d gauges, want 3", n)
	}
	l.serve(authority(t))
	s.StorageDir = filepath.Join(s.StorageDir, "absent")
	if n := testutil.CollectAndCount(s); n != 0 {
		t.Errorf("%d gauges of what cannot be seen", n)
	}
}

type blockedVault struct{ Vault }

func (blockedVault) SealStatus(context.Context) (vault.Seal, error) {
	return vault.Seal{}, context.DeadlineExceeded
}

func TestBlockedVaultIsReadyOnlyWhileItChangesRole(t *testing.T) {
	for state, want := range map[control.State]bool{
		{Loading: true}: true, {Process: control.Process{StoppingSince: time.Now()}}: true, {Process: control.Process{ActiveSince: time.Now()}}: false,
	} {
		dir := control.Dir(t.TempDir())
		if err := dir.Update(func(s *control.State) { *s = state }); err != nil {
			t.Fatal(err)
		}
		b := NewBoard("vault-0")
		b.Surround(Surroundings{Vault: blockedVault{}, Process: dir})
		if err := b.unready(t.Context(), 0); (err == nil) != want {
			t.Errorf("in the state %+v: %v, want ready: %t", state, err, want)
		}
	}
}
