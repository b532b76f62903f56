package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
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
	rekeyedTo := r.rekey(active, false)
	active.wantKeys(status.KeysInvalid, "a pod that restarts stays sealed")
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Secret: r.Ring.Share(4)})
	active.wantKeys(status.KeysInvalid, "a pod that restarts stays sealed")
	r.Heal()
	testutil.WantError(t, "a rotation without the keys", active.rotate(), "Do not restart any pod")
	r.store(rekeyedTo)
	active.wantKeys(status.KeysVerified, "")
	rekeyed, err := active.Client("").Sys().Leader()
	must(t, err)
	p.startVault()
	p.startSidecar()
	p.await("ready", settle, ready)
	if !strings.Contains(p.log.String(), "other unseal keys than the newest") {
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

// rekey replaces the keys manually, and returns the new ones.
func (r *rig) rekey(active *pod, recoveryKeys bool) []string {
	sys := active.Client(r.secret(r.Ring.Root())).Sys()
	start, submit := sys.RekeyInit, sys.RekeyUpdate
	if recoveryKeys {
		start, submit = sys.RekeyRecoveryKeyInit, sys.RekeyRecoveryKeyUpdate
	}
	started, err := start(&api.RekeyInitRequest{SecretShares: 5, SecretThreshold: 3})
	must(r.T, err)
	var update *api.RekeyUpdateResponse
	for i := range 3 {
		update, err = submit(r.secret(r.Ring.Share(i)), started.Nonce)
		must(r.T, err)
	}
	return update.KeysB64
}

func (r *rig) store(keys []string) {
	for i, key := range keys {
		must(r.T, r.Ring.Put(r.T.Context(), r.Ring.Share(i), []byte(key)))
	}
}
