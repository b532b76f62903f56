package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
)

// A pod that was down during a rekey unseals with the old keys, catches up, and then unseals with only the new ones.
func TestPodThatMissedARekey(t *testing.T) {
	parallel(t)
	r := newRig(t, 3)
	for _, p := range r.pods {
		// While one pod is down, a stall of another that outlasts the leader's lease would cancel the rekey.
		config, err := os.ReadFile(p.Config())
		must(t, err)
		r.File(p.Name+".hcl", bytes.Replace(config, []byte(`multiplier = "1"`), []byte(`multiplier = "5"`), 1))
		p.startVault()
		p.startSidecar()
	}
	for _, p := range r.pods {
		p.await("ready", settle, ready)
	}
	if !testutil.Within(settle, func() bool { return len(r.voters()) == 3 }) {
		t.Fatalf("voters %v, want three, so that two keep the quorum", r.voters())
	}
	active := r.active()
	p := r.pods[(indexOf(r, active)+1)%3]
	// The sidecar stops too, or it would prefetch the old keys.
	stop := func() {
		p.Kill()
		must(t, p.stop())
	}

	stop()
	r.rekey(active)
	rekeyed, err := active.Client("").Sys().Leader()
	must(t, err)
	p.startVault()
	p.startSidecar()
	p.await("ready", settle, ready)
	if !strings.Contains(p.log.String(), "accepted older versions") {
		t.Error("the sidecar did not log that it used older keys")
	}
	caughtUp := testutil.Within(settle, func() bool {
		own, err := p.Client("").Sys().Leader()
		return err == nil && own.RaftAppliedIndex >= rekeyed.RaftAppliedIndex
	})
	if !caughtUp {
		t.Fatal("the pod did not replicate the rekey")
	}

	for i := range r.Ring.Shares {
		must(t, r.Ring.Disable(t.Context(), r.Ring.Share(i), "1"))
	}
	stop()
	p.startVault()
	p.startSidecar()
	p.await("ready with only the new keys", settle, ready)
}

// rekey follows the procedure in the README.
func (r *rig) rekey(active *pod) {
	t, root := r.T, active.Client(r.secret(r.Ring.Root())).Auth().Token()
	admin, err := root.Create(&api.TokenCreateRequest{NoParent: true, Policies: []string{"admin"}, TTL: "1h"})
	must(t, err)
	must(t, root.RevokeSelf("")) // as the stack's sidecar does
	sys := active.Client(admin.Auth.ClientToken).Sys()
	started, err := sys.RekeyInit(&api.RekeyInitRequest{SecretShares: 5, SecretThreshold: 3, RequireVerification: true})
	must(t, err)
	var update *api.RekeyUpdateResponse
	for i := range 3 {
		update, err = sys.RekeyUpdate(r.secret(r.Ring.Share(i)), started.Nonce)
		must(t, err)
	}
	for i, key := range update.KeysB64 {
		must(t, r.Ring.Put(t.Context(), r.Ring.Share(i), []byte(key)))
	}
	var verified *api.RekeyVerificationUpdateResponse
	for i := range 3 {
		verified, err = sys.RekeyVerificationUpdate(r.secret(r.Ring.Share(i)), update.VerificationNonce)
		must(t, err)
	}
	if !verified.Complete {
		t.Fatal("the rekey is incomplete")
	}
}
