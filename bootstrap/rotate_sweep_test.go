//go:build e2e

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSweepShamir(t *testing.T)         { sweep(t, testprogram.Vault(t), false) }
func TestSweepKMS(t *testing.T)            { sweep(t, testprogram.Vault(t), true) }
func TestSweepOldVaultShamir(t *testing.T) { sweep(t, testprogram.OldVault(t), false) }
func TestSweepOldVaultKMS(t *testing.T)    { sweep(t, testprogram.OldVault(t), true) }

func TestSweepTornRekey(t *testing.T)         { sweepTornRekey(t, testprogram.Vault(t)) }
func TestSweepOldVaultTornRekey(t *testing.T) { sweepTornRekey(t, testprogram.OldVault(t)) }

func TestSweepLostLeadership(t *testing.T) {
	t.Parallel()
	loseLeadershipInARotation(t)
}

// The rekey ends after each of its critical writes, and the only pod restarts before its sidecar has noticed.
func TestSweepOnePod(t *testing.T) {
	t.Parallel()
	newRotationRig(t, 1, "", false).tearEachWrite(t)
}

func sweepTornRekey(t *testing.T, vault string) {
	t.Parallel()
	if vault == "" {
		t.Fatal("set OLD_VAULT_BINARY")
	}
	r := newRotationRig(t, 3, vault, false)
	r.startStandbys()
	r.tearEachWrite(t)
}

// An empty pod accepts the previous keys, and then receives storage that they do not unseal.
func TestSweepJoinAfterATornRekey(t *testing.T) {
	t.Parallel()
	r := newRotationRig(t, 3, "", false)
	r.startStandbys()
	r.tearAtCommit(t)
	p := r.pods[(indexOf(r.rig, r.active())+1)%len(r.pods)]
	must(t, p.stop())
	p.Kill()
	must(t, os.Remove(p.database()))
	must(t, os.RemoveAll(filepath.Join(p.Data(), "raft")))
	p.startVault()
	p.startSidecar()
	defer r.restartExited()()
	p.await("joined", 2*settle, ready)
}

// sweep kills a rotation and its repeat at each failpoint that a real run passes. All steps share one stack of three
// pods, so the versions of completed and of interrupted rotations accumulate.
func sweep(t *testing.T, vault string, kms bool) {
	t.Parallel()
	if vault == "" {
		t.Fatal("set OLD_VAULT_BINARY")
	}
	testnet.Isolated(t, func(t *testing.T) {
		binary := testprogram.Build(t, ".", "failpoints")
		newRotationRig(t, 3, vault, kms).sweep(t, binary)
	})
}

func (r *rotationRig) sweep(t *testing.T, binary string) {
	r.startStandbys()
	r.refusals(t)
	must(t, r.run(binary, "-failpoints-record", r.Path("moments")))
	recorded, err := os.ReadFile(r.Path("moments"))
	must(t, err)
	// The state before a call is the state after the previous one.
	moments := slices.DeleteFunc(strings.Fields(string(recorded)), func(m string) bool { return strings.HasPrefix(m, "before-") })
	if !slices.Contains(moments, "rotate-committed") {
		t.Fatalf("the recorded steps lack the commit: %q", moments)
	}
	for _, moment := range moments {
		r.crashAt(t, binary, moment)
		t.Log("survived", moment)
	}
	if !r.kms {
		// The newest keys before the last rotation were valid until then.
		old := r.copy(r.active())
		must(t, r.run(binary))
		time.Sleep(time.Second) // for the standbys to apply the last write
		for _, p := range r.pods {
			p.wantSealedAgainst(old.keys[:3])
		}
	}
}

// refusals verifies that no key is replaced while a pod is down, or after a failover.
func (r *rotationRig) refusals(t *testing.T) {
	active := r.active()
	standby := r.pods[(indexOf(r.rig, active)+1)%len(r.pods)]
	testutil.WantError(t, "a rotation in a standby", standby.rotate(), "service/vault-active")
	standby.Kill()
	testutil.WantError(t, "a rotation without a standby", active.rotate(), "all pods must be ready")
	standby.startVault()
	standby.await("ready", settle, ready)

	done := make(chan error, 1)
	go func() { done <- active.rotate() }()
	testutil.Eventually(t, "the encryption key is rotated", func() bool { return strings.Contains(active.log.String(), "encryption key rotated") })
	must(t, active.Client(r.operator).Sys().StepDown())
	testutil.WantError(t, "a rotation during a failover", <-done, "run it again")
	if n := r.versions()[r.Ring.Share(0)]; n != 1 {
		t.Errorf("the first key has %d versions, want 1", n)
	}
	r.restartAll()
}
