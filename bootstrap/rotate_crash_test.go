package main

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testnet"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testprogram"
	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
)

var rotationPods = flag.Int("rotation-sweep", 0, "number of pods with which TestRotationCrash kills the rotation at "+
	"every step, with both seals and both versions of Vault; 0 tests one step")

// TestRotationCrash kills a rotation and its repeat at each failpoint that a real run passes. All cases of a seal share
// one stack, so the versions of earlier and of interrupted rotations accumulate.
func TestRotationCrash(t *testing.T) {
	parallel(t)
	testprogram.Vault(t)
	if *rotationPods == 0 {
		r := newRotationRig(t, 1, "", false)
		r.crashAt(t, testprogram.Build(t, ".", "failpoints"), "after-add-vault-unseal-share-2")
		return
	}
	testnet.Isolated(t, func(t *testing.T) {
		binary := testprogram.Build(t, ".", "failpoints")
		for version, vault := range map[string]string{"old": testprogram.OldVault(t), "new": testprogram.Vault(t)} {
			if vault == "" {
				t.Fatal("set OLD_VAULT_BINARY")
			}
			for _, seal := range []string{"shamir", "kms"} {
				t.Run(version+"-"+seal, func(t *testing.T) {
					t.Parallel()
					newRotationRig(t, *rotationPods, vault, seal == "kms").sweep(t, binary)
				})
			}
		}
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

func (r *rotationRig) crashAt(t *testing.T, binary, moment string) {
	old := r.copy(r.active())
	// A restart discards Vault's part of the rotation, so the last repeat follows without one.
	for _, restart := range []bool{true, true, false} {
		err := r.run(binary, "-failpoints", moment)
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("the rotation did not reach %s: %v", moment, err)
		}
		if restart {
			r.restartAll()
		}
	}
	must(t, r.run(binary))
	r.wantLockedOut(t, r.active(), old)
	r.active().wantKeys(status.KeysVerified, "")
}

// run runs a rotation in the active pod.
func (r *rotationRig) run(binary string, flags ...string) error {
	active := r.active()
	defer r.skipTheWait(active)()
	command := active.process(r.T.Context(), binary, flags...)
	command.Args = slices.Insert(command.Args, 1, "rotate")
	return command.Run()
}

func (r *rotationRig) restartAll() {
	for _, p := range r.pods {
		must(r.T, p.stop())
		p.Kill()
	}
	for _, p := range r.pods {
		p.startVault()
		p.startSidecar()
	}
	for _, p := range r.pods {
		p.await("unsealed", settle, func(s status.Status) bool { return s.Answers && !s.Sealed })
	}
	r.active().await("provisioned", settle, provisioned)
}
