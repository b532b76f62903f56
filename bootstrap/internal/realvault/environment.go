// Package realvault supports sidecar tests against real Vaults, without Kubernetes. It provides a directory with a CA
// and a certificate, Vaults on loopback with Raft storage, and a real key store server.
package realvault

import (
	"bytes"
	"crypto/x509"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/issuer"
)

// Ground is one test's directory. It contains ca.crt, tls.crt and tls.key for localhost and 127.0.0.1.
type Ground struct {
	T      *testing.T
	Dir    string
	Roots  *x509.CertPool // the CA
	binary string
}

// New requires a Vault: without one the test is skipped, or fails in CI.
func New(t *testing.T) *Ground {
	t.Helper()
	g := &Ground{T: t, binary: testprogram.Vault(t), Dir: t.TempDir(), Roots: x509.NewCertPool()}
	ca, err := issuer.NewCA("test", time.Hour)
	Must(t, err)
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, time.Hour)
	Must(t, err)
	g.Roots.AppendCertsFromPEM(ca.PEM())
	g.File("ca.crt", ca.PEM())
	g.File("tls.crt", pair.Cert)
	g.File("tls.key", pair.Key)
	return g
}

// Path returns the path of a file in the directory.
func (g *Ground) Path(name string) string { return filepath.Join(g.Dir, name) }

// File writes a file in the directory.
func (g *Ground) File(name string, content []byte) {
	g.T.Helper()
	Must(g.T, os.WriteFile(g.Path(name), content, 0o600))
}

// Custody is a real key store server that trusts the Vault pods' service account. The files token and custody-ca.crt
// in the test's directory hold its credentials.
type Custody struct {
	*secretmanagertest.Harness
	Store *custody.Client
	Ring  *keys.Ring
}

// Custody starts a key store server.
func (g *Ground) Custody() *Custody {
	g.T.Helper()
	h := secretmanagertest.Start(g.T)
	h.GrantSidecar()
	g.File("custody-ca.crt", h.CAPEM)
	g.File("token", []byte(h.Token("vault", "vault")))
	store := h.Client(h.Config("vault", "vault"))
	return &Custody{Harness: h, Store: store, Ring: &keys.Ring{Store: store, Prefix: "vault", Shares: 5}}
}

// Secret reads the newest version of a secret.
func (c *Custody) Secret(t *testing.T, id string) string {
	t.Helper()
	s, err := c.Store.Read(t.Context(), id)
	Must(t, err)
	return string(s.Payload)
}

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Log is a buffer that is safe for concurrent use.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write implements io.Writer.
func (b *Log) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

// String returns the contents.
func (b *Log) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
