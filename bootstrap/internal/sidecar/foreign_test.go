package sidecar

import (
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

// After an initialization, the sidecar would replace the token and disable its version.
func TestAForeignTokenPreventsInitialization(t *testing.T) {
	b := newBench(t, "vault-0", 0)
	if err := b.ring.Put(t.Context(), b.ring.Provisioner(), []byte("of another Vault")); err != nil {
		t.Fatal(err)
	}
	b.until("waiting", func(_ *Sidecar, turn machine.Turn) bool { return turn.Decision.Name == "empty-keys-exist" })
	if calls := b.vault.initCalls(); calls != 0 {
		t.Errorf("sys/init was called %d times", calls)
	}
}
