package target

import (
	"errors"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// A Vault with KMS auto-unseal has no vaultproof key store, so the user's token must be sufficient.
func TestProvisionerToken(t *testing.T) {
	kept := readOnlyStore{secrets: map[string]string{"vault-provisioner-token": "hvs.kept"}}
	for name, c := range map[string]struct {
		target *Target
		want   string
	}{
		"admin token only":          {&Target{admin: custody.Payload("hvs.given")}, "hvs.given"},
		"admin token and key store": {&Target{admin: custody.Payload("hvs.given"), CustodyPrefix: "vault", Custody: kept}, "hvs.given"},
		"key store only":            {&Target{CustodyPrefix: "vault", Custody: kept}, "hvs.kept"},
	} {
		for range 2 { // clearing the result must not affect the next call
			token, err := c.target.ProvisionerToken(t.Context())
			if err != nil || string(token) != c.want {
				t.Errorf("%s: the wrong token, or none (%v)", name, err)
			}
			clear(token)
		}
	}
	if _, err := (&Target{}).ProvisionerToken(t.Context()); !errors.Is(err, ErrNoCustody) {
		t.Errorf("without an admin token or a key store: %v", err)
	}
}

// Most third-party Vaults have no key store, and one line in a target file fixes that.
func TestErrorsWithoutAKeyStoreSuggestTokenFile(t *testing.T) {
	vault := &Target{CustodyReason: "there is none"}
	_, provisioner := vault.ProvisionerToken(t.Context())
	_, needles := vault.Needles(t.Context())
	for what, err := range map[string]error{"the provisioner token": provisioner, "secrets to search for": needles, "root": vault.WithRoot(t.Context(), nil)} {
		if !errors.Is(err, ErrNoCustody) || !strings.HasSuffix(err.Error(), "to use an admin token instead, pass --token-file or set tokenFile in the --target file") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
