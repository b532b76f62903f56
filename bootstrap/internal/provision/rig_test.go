package provision

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/policies"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// rig is a real Vault and a real key store that holds its keys.
type rig struct {
	*Provisioner
	t       *testing.T
	real    *testvault.Vault
	custody *secretmanagertest.Harness
	store   *custody.Client
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{t: t, real: testvault.Start(t), custody: secretmanagertest.Start(t)}
	r.custody.GrantSidecar()
	r.store = r.custody.Client(r.custody.Config("vault", "vault"))
	own, err := vault.New(r.real.Address, r.real.CAFile, "localhost")
	must(r.t, err)
	hcl, err := policies.Load("")
	must(r.t, err)
	ring := &keys.Ring{Store: r.store, Prefix: "vault", Shares: testvault.Shares}
	must(r.t, ring.Put(t.Context(), ring.Root(), []byte(r.real.Keys.RootToken)))
	r.Provisioner = &Provisioner{Vault: own, Ring: ring, Policies: hcl, Period: 24 * time.Hour,
		Pod: "vault-1", Namespace: "safe", Log: slog.New(slog.DiscardHandler)}
	return r
}

var must = testutil.Must

// ensure runs one pass that must succeed. The reservation must contain all words, or be empty if no words are given.
func (r *rig) ensure(words ...string) Result {
	r.t.Helper()
	got, err := r.Ensure(r.t.Context())
	must(r.t, err)
	if (len(words) == 0) != (got.Reservation == "") {
		r.t.Fatalf("reservation %q, want one with %q", got.Reservation, words)
	}
	for _, w := range words {
		if !strings.Contains(got.Reservation, w) {
			r.t.Errorf("reservation %q does not contain %q", got.Reservation, w)
		}
	}
	return got
}

// secret reads a secret from the key store.
func (r *rig) secret(id string) string {
	r.t.Helper()
	s, err := r.store.Read(r.t.Context(), id)
	must(r.t, err)
	return string(s.Payload)
}

// states returns the states of a secret's versions, oldest first: "disabled enabled".
func (r *rig) states(id string) string {
	r.t.Helper()
	versions, err := r.store.Versions(r.t.Context(), id)
	must(r.t, err)
	var out []string
	for _, v := range slices.Backward(versions) {
		out = append(out, string(v.State))
	}
	return strings.Join(out, " ")
}

// everything is the state of each version of each secret.
func (r *rig) everything() map[string]string {
	r.t.Helper()
	ids, err := r.custody.Operator().List(r.t.Context())
	must(r.t, err)
	all := map[string]string{}
	for _, id := range ids {
		all[id] = r.states(id)
	}
	return all
}

func (r *rig) unchanged(before map[string]string) {
	r.t.Helper()
	if now := r.everything(); !maps.Equal(before, now) {
		r.t.Errorf("custody went from %v to %v", before, now)
	}
}

// root generates a separate root token for the test.
func (r *rig) root() *api.Client {
	r.t.Helper()
	var shares []string
	shares = append(shares, r.real.Keys.KeysB64...)
	token, err := ceremony.Root(r.t.Context(), r.real.Client(""), keysOf(shares), nil)
	must(r.t, err)
	return r.real.Client(string(token))
}

// breakGlass stores another root token, as the command does, and returns it.
func (r *rig) breakGlass() string {
	r.t.Helper()
	token := r.root().Token()
	must(r.t, r.Ring.Put(r.t.Context(), r.Ring.Root(), []byte(token)))
	return token
}

// kill revokes a token.
func (r *rig) kill(token string) {
	r.t.Helper()
	root := r.root()
	must(r.t, root.Auth().Token().RevokeTree(token))
	must(r.t, ceremony.Revoke(r.t.Context(), root))
}

// fit verifies that a token is a periodic orphan with one policy.
func (r *rig) fit(token, policy string) error {
	s, err := r.real.Client(token).Auth().Token().LookupSelf()
	if err != nil {
		return err
	}
	have, _ := s.TokenPolicies()
	ttl, _ := s.TokenTTL()
	if s.Data["orphan"] != true || s.Data["renewable"] != true || fmt.Sprint(s.Data["period"]) != "86400" || !slices.Equal(have, []string{policy}) || ttl < 23*time.Hour {
		return fmt.Errorf("orphan %v, renewable %v, period %v, policies %v, time to live %s", s.Data["orphan"], s.Data["renewable"], s.Data["period"], have, ttl)
	}
	return nil
}
