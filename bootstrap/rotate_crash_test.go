package main

import (
	"errors"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// TestRotationCrash leaves enough new keys for a set, but not all. rotate_sweep_test.go has the other steps.
func TestRotationCrash(t *testing.T) {
	parallel(t)
	newRotationRig(t, 1, "", false).crashAt(t, testprogram.Build(t, ".", "failpoints"), "after-add-vault-unseal-share-2")
}

// crashAt kills a rotation and two repeats at a failpoint, and then completes one.
func (r *rotationRig) crashAt(t *testing.T, binary, moment string) {
	old := r.copy(r.active())
	// A restart discards Vault's part of the rotation, so the last repeat follows without one.
	for _, restart := range []bool{true, true, false} {
		err := r.run(binary, "-failpoints", moment)
		exit, ok := errors.AsType[*exec.ExitError](err)
		if !ok || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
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
