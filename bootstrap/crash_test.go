package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// matrix is an environment variable. "every" tests every recorded failpoint, and "full" also combines each with every
// key store fault. By default, failpoints that leave the same state as another are skipped.
const matrix = "CRASH_MATRIX"

// healthy means that no fault is injected into the key store.
const healthy secretmanager.FaultMode = ""

func serves(s status.Status) bool { return ready(s) && s.Provisioned }

// TestCrash kills the sidecar at the failpoints of a first start, and of the recovery from a crash that lost keys. The
// next sidecar must always end with a serving Vault and all keys stored. The failpoints are recorded from a real run,
// so there is no list to maintain.
func TestCrash(t *testing.T) {
	parallel(t)
	testprogram.Vault(t)
	binary := testprogram.Build(t, ".", "failpoints")
	faults := []secretmanager.FaultMode{healthy}
	if os.Getenv(matrix) == "full" {
		faults = append(faults, secretmanager.FaultDeny, secretmanager.FaultUnavailable, secretmanager.FaultDelay)
	}
	const lost = "after-add-vault-unseal-share-2" // enough keys to unseal, but not all
	first := record(t, binary, "")
	second := slices.DeleteFunc(record(t, binary, lost), func(m string) bool { return slices.Contains(first, m) })
	t.Logf("%d moments of a first start, and %d more of the recovery from a crash at %s", len(first), len(second), lost)
	for _, part := range []string{"rebuild", "disable-vault-unseal-share-2"} {
		if !slices.ContainsFunc(second, func(m string) bool { return strings.Contains(m, part) }) {
			t.Fatalf("no moment of the recovery is of %q: %q", part, second)
		}
	}
	var mu sync.Mutex
	var table []string
	cell := func(t *testing.T, fault secretmanager.FaultMode, moments ...string) {
		name := strings.Join(moments, ", then ")
		t.Run(strings.ReplaceAll(name, "/", "-"), func(t *testing.T) {
			t.Parallel()
			begin, ended := time.Now(), "LOST" // until the cell passes
			defer func() {
				mu.Lock()
				defer mu.Unlock()
				table = append(table, fmt.Sprintf("%-12s %-70s %s, %.1f s", cmp.Or(fault, "healthy"), name, ended, time.Since(begin).Seconds()))
			}()
			emptied := crashCell(t, binary, fault, moments)
			if !t.Failed() {
				ended = fmt.Sprintf("serves, storage emptied %d times", emptied)
			}
		})
	}
	for _, fault := range faults {
		t.Run("custody "+string(cmp.Or(fault, "healthy")), func(t *testing.T) {
			for _, m := range sample(first) {
				cell(t, fault, m)
			}
			for _, m := range sample(second) {
				cell(t, fault, lost, m)
			}
		})
	}
	slices.Sort(table)
	t.Logf("crash matrix, %d cells:\n%s", len(table), strings.Join(table, "\n"))
}

// sample skips failpoints that leave the same state as the previous one, or differ only in the key's index.
func sample(moments []string) []string {
	if os.Getenv(matrix) != "" {
		return moments
	}
	return slices.DeleteFunc(slices.Clone(moments), func(m string) bool {
		return strings.HasPrefix(m, "before-") ||
			strings.Contains(m, "-unseal-share-") && !strings.HasSuffix(m, "0") && !strings.HasSuffix(m, "4")
	})
}

// crashCell crashes at each failpoint in turn, starts the next sidecar under the fault, and then removes the fault. It
// returns the number of storage wipes.
func crashCell(t *testing.T, binary string, fault secretmanager.FaultMode, moments []string) int {
	r := newRig(t, 1)
	p := r.pods[0]
	p.extra = []string{"-keep-root-token=false"}
	p.startVault()
	p.kubelet()
	for _, m := range moments {
		crash(t, p, binary, m)
	}
	stored := r.stored()
	if fault != healthy {
		r.Custody.Fault(secretmanager.Fault{Mode: fault, DelayMS: 1000})
	}
	p.startSidecar()
	if fault != healthy {
		s := p.await("past its start", settle, func(s status.Status) bool { return s.State != "starting" && s.State != "connecting" })
		served := testutil.Within(3*time.Second, func() bool {
			s = p.await("responding", settle, func(status.Status) bool { return true })
			return serves(s)
		})
		if !served && s.Why == "" {
			t.Errorf("state %s under %s without a reason", s.State, fault)
		}
		t.Logf("under %s: %s: %s", fault, s.State, s.Why)
		r.Custody.Heal()
	}
	p.await("serving", settle, serves)
	if stored && p.rebuilds.Load() > 0 {
		t.Error("a storage was emptied whose keys had all been stored")
	}
	complete(t, p)
	return int(p.rebuilds.Load())
}

// stored reports whether the claim is signed as Stored.
func (r *rig) stored() bool {
	c, err := r.Ring.ReadClaim(r.T.Context())
	must(r.T, err)
	return c.Phase == "stored"
}

// complete checks that the key store has one enabled version of every key, that the keys unseal this Vault, and that no
// storage marker is left.
func complete(t *testing.T, p *pod) {
	t.Helper()
	r := p.rig
	for i := range 5 {
		versions, err := r.Store.Versions(t.Context(), r.Ring.Share(i))
		must(t, err)
		enabled := slices.DeleteFunc(versions, func(v custody.Version) bool { return v.State != custody.Enabled })
		if len(enabled) != 1 {
			t.Errorf("share %d has %d enabled versions, want 1", i, len(enabled))
		}
	}
	if !r.stored() {
		t.Error("the claim is not signed as stored")
	}
	for _, mark := range []string{"fresh", "rebuild"} {
		if _, err := os.Stat(filepath.Join(p.markers(), mark)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the mark %s is left: %v", mark, err)
		}
	}
	p.Kill()
	p.await("silent", settle, func(s status.Status) bool { return !s.Answers })
	p.startVault()
	p.await("serving after a restart of Vault", settle, serves)
}

// record lists the distinct failpoints that a sidecar passes until it serves and is stopped. If crashed is set, a
// previous sidecar crashes there first.
func record(t *testing.T, binary, crashed string) (moments []string) {
	t.Helper()
	r := newRig(t, 1)
	p := r.pods[0]
	p.startVault()
	p.kubelet()
	if crashed != "" {
		crash(t, p, binary, crashed)
	}
	file := r.Path("moments")
	cmd := p.process(t.Context(), binary, "-failpoints-record", file)
	must(t, cmd.Start())
	p.await("serving", settle, serves)
	must(t, cmd.Process.Signal(syscall.SIGTERM))
	must(t, cmd.Wait())
	p.Kill()
	raw, err := os.ReadFile(file)
	must(t, err)
	for m := range strings.SplitSeq(strings.TrimSpace(string(raw)), "\n") {
		if !slices.Contains(moments, m) {
			moments = append(moments, m)
		}
	}
	return moments
}

// crash runs the sidecar until it kills itself at the given failpoint.
func crash(t *testing.T, p *pod, binary, moment string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	err := p.process(ctx, binary, "-failpoints", moment).Run()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || ctx.Err() != nil || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("the sidecar never came to the moment %q: %v", moment, err)
	}
}

// process returns a command that runs the pod's sidecar with the StatefulSet's defaults.
func (p *pod) process(ctx context.Context, binary string, extra ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, append(append(p.args(), "-keep-root-token=false"), extra...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}
