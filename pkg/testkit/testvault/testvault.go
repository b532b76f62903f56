// Package testvault runs real Vault processes for tests. [Start] returns one that is ready for use. Tests that need
// Raft storage, restarts or several nodes create a [Server] for each.
// Not intended for use outside vaultproof.
package testvault

import (
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Shares and Threshold are the seal settings of a [Vault].
const (
	Shares    = 5
	Threshold = 3
)

// Vault is an initialized server.
type Vault struct {
	*Server
	Address string // https, loopback
	CAFile  string // verifies its certificate, which is for "localhost" and 127.0.0.1
	Keys    *api.InitResponse
}

// Start runs an unsealed Vault with TLS and in-memory storage until the test ends. Without a binary the test is
// skipped, or fails in CI.
func Start(t testing.TB) *Vault {
	t.Helper()
	s := NewHost(t).Server("vault")
	testutil.WriteFile(t, s.Config(), s.BaseConfig()+`storage "inmem_ha" {}
raw_storage_endpoint = true
# As before Vault 2.0, so that every version behaves the same. The lab tests root generation with a token.
enable_unauthenticated_access = ["generate-root"]
`)
	s.Start()
	return s.Initialize()
}

// Initialize initializes and unseals a running server.
func (s *Server) Initialize() *Vault {
	s.host.t.Helper()
	keys, err := s.Client("").Sys().Init(&api.InitRequest{SecretShares: Shares, SecretThreshold: Threshold})
	testutil.Must(s.host.t, err)
	v := &Vault{Server: s, Address: s.URL(), CAFile: s.host.Path("ca.crt"), Keys: keys}
	v.Unseal()
	return v
}

// Unseal unseals Vault and waits until it is active.
func (v *Vault) Unseal() {
	t, client := v.host.t, v.Client("")
	t.Helper()
	_, err := vaultclient.Unseal(t.Context(), client.Sys(), v.Keys.KeysB64[:Threshold])
	testutil.Must(t, err)
	testutil.Eventually(t, "an active Vault", func() bool {
		health, err := client.Sys().Health()
		return err == nil && !health.Sealed && !health.Standby
	})
}

// Root returns a client that uses the initial root token.
func (v *Vault) Root() *api.Client { return v.Client(v.Keys.RootToken) }

// Alive reports whether a token works.
func (v *Vault) Alive(token string) bool {
	_, err := v.Client(token).Auth().Token().LookupSelf()
	return err == nil
}

// RootTokens counts the tokens that have the policy root.
func RootTokens(t testing.TB, root *api.Client) (n int) {
	t.Helper()
	list, err := root.Logical().List("auth/token/accessors")
	testutil.Must(t, err)
	for _, accessor := range list.Data["keys"].([]any) {
		token, err := root.Auth().Token().LookupAccessor(accessor.(string))
		if err != nil {
			continue // it has expired
		}
		if policies, _ := token.TokenPolicies(); slices.Contains(policies, "root") {
			n++
		}
	}
	return n
}
