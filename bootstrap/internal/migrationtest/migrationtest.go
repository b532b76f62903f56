// Package migrationtest runs the source of a migration, as a real Vault.
// Not intended for use outside vaultproof.
package migrationtest

import (
	"bytes"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/seal"
	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Admin is the source's policy admin.
const Admin = `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`

// Source is an active Vault with the secret kv/app.
type Source struct {
	Init *api.InitResponse
	Keys seal.Keys
	Root *api.Client
	// Token is a child of the root token, with the policy Admin.
	Token string

	t *testing.T
}

// Start runs a source until the test ends.
func Start(t *testing.T, binary string, shares, threshold int) *Source {
	server := testvault.NewHost(t).Server("source")
	server.Binary = binary
	server.Configure("")
	server.Start()
	keys, err := server.Client("").Sys().Init(&api.InitRequest{SecretShares: shares, SecretThreshold: threshold})
	testutil.Must(t, err)
	s := &Source{Init: keys, Root: server.Client(keys.RootToken), t: t}
	for _, key := range keys.KeysB64 {
		s.Keys = append(s.Keys, []byte(key))
	}
	_, err = vaultclient.Unseal(t.Context(), s.Root.Sys(), keys.KeysB64[:threshold])
	testutil.Must(t, err)
	testutil.Retry(t, "an active source", func() error { return s.Root.Sys().PutPolicy("admin", Admin) })
	testutil.Must(t, s.Root.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	_, err = s.Root.Logical().Write("kv/app", map[string]any{"password": "correct horse"})
	testutil.Must(t, err)
	child, err := s.Root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"admin"}})
	testutil.Must(t, err)
	s.Token = child.Auth.ClientToken
	return s
}

// Snapshot saves a snapshot.
func (s *Source) Snapshot() []byte {
	var saved bytes.Buffer
	testutil.Must(s.t, s.Root.Sys().RaftSnapshot(&saved))
	return saved.Bytes()
}

// Plan inspects a new snapshot.
func (s *Source) Plan() migration.Plan {
	source, err := migration.Inspect(bytes.NewReader(s.Snapshot()), s.Keys)
	testutil.Must(s.t, err)
	return migration.Plan{Source: source}
}
