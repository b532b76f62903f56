package fault

import (
	"encoding/json"
	"strings"
	"testing"
)

// Without the login, recovery would generate a root token from the unseal keys, which the run was not meant to do.
func TestRecoveryOfARunThatLoggedInRequiresALogin(t *testing.T) {
	t.Setenv("VAULTPROOF_VAULT_ROLE", "")
	var access vaultAccess
	err := json.Unmarshal([]byte(`{"target": {"sharesFile": "keys"}, "login": true}`), &access)
	if err != nil {
		t.Fatal(err)
	}
	err = new(recovery).withAdmin(t.Context(), "vault", access, nil)
	if err == nil || !strings.Contains(err.Error(), "set $VAULTPROOF_VAULT_ROLE") {
		t.Errorf("the error is %v, want one that names the variable", err)
	}
}
