package provision

import (
	"context"
	"encoding/pem"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// stale is a key store that does not return its newest secrets yet.
type stale struct{ keys.Store }

func (stale) Read(context.Context, string) (custody.Secret, error) {
	return custody.Secret{}, custody.ErrNotFound
}

// A sidecar that renews tokens has them in memory.
func TestRenewReportsSecretUse(t *testing.T) {
	h := secretmanagertest.Start(t)
	h.GrantSidecar()
	store := h.Client(h.Config("vault", "vault"))
	used := 0
	p := &Provisioner{Ring: &keys.Ring{Store: store, Prefix: "vault", Used: func() { used++ }}, Log: slog.New(slog.DiscardHandler)}
	if _, err := p.Ensure(t.Context()); err == nil {
		t.Fatal("no error, although the key store has no token")
	}
	if used == 0 {
		t.Error("Ring.Used was not called")
	}
}

// Issuing a token does not depend on the key store's latest alias, which can lag for minutes.
func TestIssueNeedsNoLatest(t *testing.T) {
	srv := httptest.NewTLSServer(answers(t, provisioner))
	defer srv.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	own, err := vault.New(srv.URL, ca, "example.com")
	if err != nil {
		t.Fatal(err)
	}
	maker, err := own.As([]byte("hvs.maker"))
	if err != nil {
		t.Fatal(err)
	}
	h := secretmanagertest.Start(t)
	h.GrantSidecar()
	store := h.Client(h.Config("vault", "vault"))
	p := &Provisioner{Vault: own, Ring: &keys.Ring{Store: stale{store}, Prefix: "vault"}, Period: 24 * time.Hour, Log: slog.New(slog.DiscardHandler)}
	got, err := p.issue(t.Context(), maker, provisioner)
	if err != nil || !got.alive || !got.newest || got.version != "1" || got.client.Token() != "hvs.made" {
		t.Errorf("alive %t, newest %t, version %q, error %v; want the one that was made", got.alive, got.newest, got.version, err)
	}
	if got.due() != 20*time.Minute {
		t.Errorf("due in %s, want a third of the hour that Vault gave it", got.due())
	}
}
