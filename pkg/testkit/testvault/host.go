package testvault

import (
	"crypto/x509"
	"path/filepath"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Host is the directory of a test's Vault servers. It contains ca.crt, and tls.crt and tls.key for localhost and
// 127.0.0.1.
type Host struct {
	Dir   string
	CA    []byte         // in PEM format
	Roots *x509.CertPool // the same CA

	t      testing.TB
	binary string
}

// NewHost requires a Vault binary: without one the test is skipped, or fails in CI.
func NewHost(t testing.TB) *Host {
	t.Helper()
	h := &Host{t: t, binary: testprogram.Vault(t), Dir: t.TempDir(), Roots: x509.NewCertPool()}
	ca, err := issuer.NewCA("test", time.Hour)
	testutil.Must(t, err)
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, time.Hour)
	testutil.Must(t, err)
	h.CA = ca.PEM()
	h.Roots.AppendCertsFromPEM(h.CA)
	h.File("ca.crt", h.CA)
	h.File("tls.crt", pair.Cert)
	h.File("tls.key", pair.Key)
	return h
}

// Path returns the path of a file in the directory.
func (h *Host) Path(name string) string { return filepath.Join(h.Dir, name) }

// File writes a file in the directory.
func (h *Host) File(name string, content []byte) {
	h.t.Helper()
	testutil.WriteFile(h.t, h.Path(name), string(content))
}
