package main

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// A wrong unseal key hangs a joining Vault only once. It joins after the restart that follows three minutes later.
func TestJoinDespiteAWrongKey(t *testing.T) {
	parallel(t)
	r := newRig(t, 2)
	first, second := r.pods[0], r.pods[1]
	first.startVault()
	first.startSidecar()
	first.await("ready", settle, ready)
	id := r.Ring.Share(1)
	wrong, err := base64.StdEncoding.DecodeString(r.secret(id))
	must(t, err)
	wrong[0] ^= 1
	must(t, r.Ring.Put(t.Context(), id, []byte(base64.StdEncoding.EncodeToString(wrong))))

	second.startVault()
	second.startSidecar()
	s := second.await("hanging on a share", settle, func(s status.Status) bool {
		return strings.Contains(s.Why, "Vault is hung on unseal keys that do not belong to the same set as the others in the key store ("+id+")")
	})
	t.Logf("state %s: %s", s.State, s.Why)
	second.Kill()
	second.startVault()
	second.await("ready", settle, ready)
}
