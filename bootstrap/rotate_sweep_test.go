//go:build e2e

package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testnet"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
)

func TestSweepShamir(t *testing.T)         { sweep(t, testprogram.Vault(t), false) }
func TestSweepKMS(t *testing.T)            { sweep(t, testprogram.Vault(t), true) }
func TestSweepOldVaultShamir(t *testing.T) { sweep(t, testprogram.OldVault(t), false) }
func TestSweepOldVaultKMS(t *testing.T)    { sweep(t, testprogram.OldVault(t), true) }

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
	for _, p := range r.pods[1:] {
		p.startVault()
		p.startSidecar()
	}
	testutil.Eventually(t, "all pods vote", func() bool {
		_, voters, _ := r.active().Raft(r.operator)
		return len(voters) == len(r.pods)
	})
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
}
