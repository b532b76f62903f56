package keys

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// TestFailureMessageMatchesTheLab guards the crash matrix, which recognizes a key store
// failure in the sidecar's status by "custody" and the kind of failure.
func TestFailureMessageMatchesTheLab(t *testing.T) {
	for kind, cause := range map[string]error{"denied": custody.ErrDenied, "unavailable": custody.ErrUnavailable} {
		text := (&Failure{ID: "vault-root-token", Err: cause}).Error()
		if !strings.Contains(text, "custody") || !strings.Contains(text, kind) {
			t.Errorf("%q must contain custody and %s", text, kind)
		}
	}
}
