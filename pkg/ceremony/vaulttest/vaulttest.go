// Package vaulttest runs a real Vault for a test: one initialized and unsealed process on loopback, with TLS and
// in-memory storage.
// Not intended for use outside vaultproof.
package vaulttest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/pkg/internal/child"
	"github.com/vaultproof/vaultproof/pkg/issuer"
)

const (
	// Shares and Threshold are the seal settings of every test Vault.
	Shares    = 5
	Threshold = 3
	// responseTimeout is how long Vault may take to respond on a busy machine.
	responseTimeout = time.Minute
	pollEvery       = 25 * time.Millisecond
)

// Vault is a running test Vault.
type Vault struct {
	Address string // https, loopback
	CAFile  string // verifies its certificate, which is for "localhost" and 127.0.0.1
	Keys    *api.InitResponse

	t     testing.TB
	roots *x509.CertPool
}

// Start runs a Vault until the test ends. Without a binary the test is skipped, or fails in CI.
func Start(t testing.TB) *Vault {
	t.Helper()
	binary := testprogram.Vault(t)
	v := &Vault{t: t, roots: x509.NewCertPool()}
	dir := t.TempDir()
	ca, err := issuer.NewCA("test", time.Hour)
	v.must(err)
	pair, err := ca.Server("vault", []string{"localhost", "127.0.0.1"}, time.Hour)
	v.must(err)
	v.roots.AppendCertsFromPEM(ca.PEM())
	v.CAFile = v.file(dir, "ca.crt", ca.PEM())
	address := testprogram.Address(t)
	v.Address = "https://" + address
	config := v.file(dir, "vault.hcl", fmt.Appendf(nil, `disable_mlock = true
raw_storage_endpoint = true
# As before Vault 2.0, so that every version behaves the same. The lab tests root generation with a token.
enable_unauthenticated_access = ["generate-root"]
api_addr = %q
cluster_addr = "https://%s"
storage "inmem_ha" {}
listener "tcp" {
  address = %q
  tls_cert_file = %q
  tls_key_file = %q
}
`, v.Address, testprogram.Address(t), address, v.file(dir, "tls.crt", pair.Cert), v.file(dir, "tls.key", pair.Key)))
	v.run(binary, config)
	v.initAndUnseal()
	return v
}

// run starts the process and kills it when the test ends.
func (v *Vault) run(binary, config string) {
	cmd := exec.Command(binary, "server", "-config="+config)
	cmd.SysProcAttr = child.DiesWithParent()
	v.must(cmd.Start())
	v.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

func (v *Vault) initAndUnseal() {
	client := v.Client("")
	v.await("answer", func(ctx context.Context) bool {
		_, err := client.Sys().InitStatusWithContext(ctx)
		return err == nil
	})
	var err error
	v.Keys, err = client.Sys().Init(&api.InitRequest{SecretShares: Shares, SecretThreshold: Threshold})
	v.must(err)
	for _, k := range v.Keys.KeysB64[:Threshold] {
		_, err := client.Sys().Unseal(k)
		v.must(err)
	}
	v.await("activity", func(ctx context.Context) bool {
		h, err := client.Sys().HealthWithContext(ctx)
		return err == nil && !h.Sealed && !h.Standby
	})
}

// Client returns a client that uses the given token.
func (v *Vault) Client(token string) *api.Client {
	v.t.Helper()
	c, err := api.NewClient(&api.Config{Address: v.Address, MaxRetries: 0, HttpClient: &http.Client{Timeout: responseTimeout,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: v.roots, ServerName: "localhost"}}}})
	v.must(err)
	c.ClearNamespace()
	c.SetToken(token)
	return c
}

// Root returns a client that uses the initial root token.
func (v *Vault) Root() *api.Client { return v.Client(v.Keys.RootToken) }

// Alive reports whether a token works.
func (v *Vault) Alive(token string) bool {
	_, err := v.Client(token).Auth().Token().LookupSelf()
	return err == nil
}

func (v *Vault) await(what string, ok func(context.Context) bool) {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), responseTimeout)
	defer cancel()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for !ok(ctx) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			v.t.Fatalf("Vault: no %s within %s", what, responseTimeout)
		}
	}
}

func (v *Vault) file(dir, name string, content []byte) string {
	path := filepath.Join(dir, name)
	v.must(os.WriteFile(path, content, 0o600))
	return path
}

func (v *Vault) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}
