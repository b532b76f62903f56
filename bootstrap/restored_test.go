package main

import (
	"os"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// Release 2a22b93b records no restore, so its Vault has data and another deployment's claim.
func TestSidecarRecordsAnEarlierRestore(t *testing.T) {
	testprogram.Vault(t)
	api := newKubeAPI(t)
	r := newRig(t, 1)
	p, dir := r.pods[0], t.TempDir()
	p.Start()
	original := keys.Claim{Holder: keys.Holder("vault-0", "vault", "0a1b2c3d"), Phase: keys.Stored, At: time.Now()}
	initialized := p.Initialize()
	for i, share := range initialized.Keys.KeysB64 {
		must(t, r.Ring.Put(t.Context(), r.Ring.Share(i), []byte(share)))
	}
	must(t, r.Ring.Put(t.Context(), r.Ring.Root(), []byte(initialized.Keys.RootToken)))
	_, err := r.Ring.Sign(t.Context(), original)
	must(t, err)
	health, err := initialized.Root().Sys().Health()
	must(t, err)
	theirs := dir + "/" + snapshot.Name(time.Now().Add(-48*time.Hour), 7, health.ClusterID)
	must(t, os.WriteFile(theirs, []byte("of the original"), 0o600))

	p.extra = []string{"-kube-token-file", api.token, "-fence=false", "-snapshot-url", "file://" + dir, "-snapshot-keep", "1"}
	p.startSidecar()
	p.await("having taken a snapshot", settle, func(s status.Status) bool { return s.Snapshot != nil && s.Snapshot.Name != "" })

	history, err := r.Ring.ReadHistory(t.Context())
	must(t, err)
	if _, others := history.Users(keys.DeploymentOf(original.Holder)); len(others) != 1 {
		t.Errorf("the claim is %+v, want the restored Vault as a second user", history)
	}
	if _, err := os.Stat(theirs); err != nil {
		t.Errorf("the original's snapshot was deleted: %v", err)
	}
	if history.Outdated(original.Deployment(), time.Now()) {
		t.Error("the sidecar superseded the original, which only a restore may do")
	}
}
