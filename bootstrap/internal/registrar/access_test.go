package registrar

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
)

func newAccess(t *testing.T) Access {
	return Access{Dir: t.TempDir(), Pair: filepath.Join(t.TempDir(), "registrar.pem")}
}

// trusted returns the certificates that a Vault starting now would trust.
func trusted(t *testing.T, a Access) *x509.CertPool {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(a.Dir, "ca.crt"))
	pool := x509.NewCertPool()
	if err != nil || !pool.AppendCertsFromPEM(raw) || bytes.Contains(raw, []byte("PRIVATE")) {
		t.Fatalf("ca.crt: %q, error %v; want only a certificate", raw, err)
	}
	if token, err := os.ReadFile(filepath.Join(a.Dir, "token")); err != nil || len(token) == 0 {
		t.Fatalf("token: %q, error %v", token, err)
	}
	return pool
}

// listen serves with a's key pair until ctx is done. done then receives the result.
func listen(ctx context.Context, t *testing.T, a Access, h http.Handler) (address string, done <-chan error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = l.Addr().String()
	l.Close()
	ended := make(chan error, 1)
	go func() {
		ended <- podtls.Server{Address: address, CertFile: a.Pair, KeyFile: a.Pair, What: "a test", Log: slog.New(slog.DiscardHandler)}.Serve(ctx, h)
	}()
	return address, ended
}

// serve simulates one run of the sidecar and returns its address.
func serve(t *testing.T, a Access) string {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	address, done := listen(ctx, t, a, newServer())
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return address
}

func greets(t *testing.T, address string, vault *tls.Config) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for {
		conn, err := (&tls.Dialer{Config: vault}).DialContext(ctx, "tcp", address)
		if err == nil {
			conn.Close()
			return
		}
		if strings.Contains(err.Error(), "x509") || ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// Vault reads the CA only once. It must stay valid across sidecar restarts and with a wrong clock.
func TestCertificateSurvivesRestarts(t *testing.T) {
	a := newAccess(t)
	if err := a.Prepare(); err != nil {
		t.Fatal(err)
	}
	pool := trusted(t, a)
	for range 2 {
		if err := a.Prepare(); err != nil {
			t.Fatal(err)
		}
		address := serve(t, a)
		for _, years := range []int{-20, 0, 200} {
			greets(t, address, &tls.Config{RootCAs: pool, Time: func() time.Time { return time.Now().AddDate(years, 0, 0) }})
		}
	}
	if !pool.Equal(trusted(t, a)) {
		t.Error("a Vault that starts later gets another certificate")
	}
}

// The sidecar may die after any write, and a power failure loses unsynced data.
func TestPrepareRecoversFromLostFiles(t *testing.T) {
	a := newAccess(t)
	for name, lose := range map[string]func() error{
		"the CA file is missing":  func() error { return os.Remove(filepath.Join(a.Dir, "ca.crt")) },
		"the pair is lost":        func() error { return os.Remove(a.Pair) },
		"the pair is half a pair": func() error { return os.Truncate(a.Pair, 200) },
	} {
		if err := a.Prepare(); err != nil {
			t.Fatal(err)
		}
		if err := lose(); err != nil {
			t.Fatal(err)
		}
		if err := a.Prepare(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		greets(t, serve(t, a), &tls.Config{RootCAs: trusted(t, a)})
	}
}

func TestPrepareNamesTheFlag(t *testing.T) {
	for flag, a := range map[string]Access{
		"-registrar-pair":   {Dir: t.TempDir(), Pair: filepath.Join(t.TempDir(), "none", "pair")},
		"-registrar-access": {Dir: filepath.Join(t.TempDir(), "none"), Pair: filepath.Join(t.TempDir(), "pair")},
	} {
		if err := a.Prepare(); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("error %v; want one that names %s", err, flag)
		}
	}
}

// The sidecar exits as soon as it receives Vault's final announcement. Without a response, Vault would retry it until
// it is killed. The fake clock stops while a connection is open, so the response does not race the shutdown timeout.
func TestFinalAnnouncementGetsAResponse(t *testing.T) {
	synctest.Test(t, testFinalAnnouncementGetsAResponse)
}

func testFinalAnnouncementGetsAResponse(t *testing.T) {
	a := newAccess(t)
	if err := a.Prepare(); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	defer end()
	var address string
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		end() // received, but not yet answered
		for refused := false; !refused; {
			conn, err := net.Dial("tcp", address)
			if refused = err != nil; !refused {
				conn.Close()
			}
		}
		w.WriteHeader(http.StatusAccepted)
	})
	address, served := listen(ctx, t, a, handler)
	vault := &tls.Config{RootCAs: trusted(t, a)}
	greets(t, address, vault)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: vault}}
	response, err := client.Get("https://" + address)
	if err != nil || response.StatusCode != http.StatusAccepted {
		t.Fatalf("Vault's final announcement got %v (%v), want a response", response, err)
	}
	response.Body.Close()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
