package main

import (
	"encoding/base64"
	"testing"
)

// A joining Vault hangs on a wrong unseal key, so the sidecar must not submit one.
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

	second.extra = []string{"-peers", first.URL()}
	second.startVault()
	second.startSidecar()
	second.await("ready", settle, ready)
}
