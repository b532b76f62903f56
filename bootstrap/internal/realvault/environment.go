// Package realvault supports sidecar tests against real Vaults, without Kubernetes. It provides Vaults on loopback
// with Raft storage, and a real key store server.
package realvault

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/custody"
	"github.com/vaultproof/vaultproof/pkg/testvault"
)

// Environment is one test's directory and its Vaults.
type Environment struct {
	*testvault.Host
	T *testing.T
}

// Vault is one pod's Vault.
type Vault = testvault.Server

// New requires a Vault: without one the test is skipped, or fails in CI.
func New(t *testing.T) *Environment {
	t.Helper()
	return &Environment{Host: testvault.NewHost(t), T: t}
}

// Vaults creates n Vaults, vault-0 and so on, that are configured to join each other.
func (g *Environment) Vaults(n int) (all []*Vault) {
	g.T.Helper()
	for i := range n {
		all = append(all, g.Server(fmt.Sprintf("vault-%d", i)))
	}
	for _, v := range all {
		v.Configure("", all...)
	}
	return all
}

// Custody is a real key store server that trusts the Vault pods' service account. The files token and custody-ca.crt
// in the test's directory hold its credentials.
type Custody struct {
	*secretmanagertest.Harness
	Store *custody.Client
	Ring  *keys.Ring
}

// Custody starts a key store server.
func (g *Environment) Custody() *Custody {
	g.T.Helper()
	h := secretmanagertest.Start(g.T)
	h.GrantSidecar()
	g.File("custody-ca.crt", h.CAPEM)
	g.File("token", []byte(h.Token("vault", "vault")))
	store := h.Client(h.Config("vault", "vault"))
	return &Custody{Harness: h, Store: store, Ring: &keys.Ring{Store: store, Prefix: "vault", Shares: 5}}
}

// PrepareSeal creates the Cloud KMS key of secretmanagertest.SealStanza, and returns the pods' access to it.
func (c *Custody) PrepareSeal() custody.Config {
	c.GrantSeal("vault", "vault")
	config := c.Config("vault", "vault")
	config.CAFile = filepath.Join(c.Dir(), "ca.crt")
	return config
}

// Secret reads the newest version of a secret.
func (c *Custody) Secret(t *testing.T, id string) string {
	t.Helper()
	s, err := c.Store.Read(t.Context(), id)
	testutil.Must(t, err)
	return string(s.Payload)
}
