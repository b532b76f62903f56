package main

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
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
	// Checks of the keys evict the challenge that the second pod has got.
	testutil.Eventually(t, "the second pod has a challenge", func() bool {
		initialized, _ := second.Client("").Sys().InitStatus()
		return initialized
	})
	active, err := vault.New(first.URL(), r.Path("ca.crt"), "localhost")
	must(t, err)
	for range 25 {
		testutil.Retry(t, "requesting a challenge", func() error { _, err := active.Challenge(t.Context()); return err })
	}
	second.startSidecar()
	second.await("ready", settle, ready)
}

// A pod that is stopped between its answer and its first data has Raft state, with which Vault refuses to join.
func TestAnInterruptedJoinIsRepeated(t *testing.T) {
	parallel(t)
	g, r := NewWithT(t), newRig(t, 2)
	first, second := r.pods[0], r.pods[1]
	first.startVault()
	first.startSidecar()
	first.await("ready", settle, ready)

	// The leader sends the data to an address at which nothing listens.
	second.env = []string{fmt.Sprintf("VAULT_CLUSTER_ADDR=https://127.0.0.1:%d", testprogram.Port(t))}
	second.startVault()
	second.startSidecar()
	second.await("waiting for its data", settle, explains("keys-stored", "replicating"))
	must(t, second.stop())
	second.Kill()

	second.env = nil
	second.startVault()
	second.startSidecar()
	second.await("ready", settle, ready)
	setAside := filepath.Join(second.Data(), "unjoined-*")
	g.Expect(filepath.Glob(setAside)).To(HaveLen(1))

	second.restartVault()
	g.Eventually(second.Client("").Sys().SealStatus, settle).Should(HaveField("Sealed", false))
	g.Expect(filepath.Glob(setAside)).To(HaveLen(1), "a pod with data keeps it")
}
