//go:build e2e

package e2e

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rehearse"
)

// victim is the environment variable that makes the test binary act as the process to be killed.
const victim = "VAULTPROOF_REHEARSAL_TO_KILL"

// TestAKilledRehearsalIsRecoveredFrom kills a rehearsal as soon as its namespace exists, before anything runs there
// that would delete it.
func TestAKilledRehearsalIsRecoveredFrom(t *testing.T) {
	vault := find(t)
	if os.Getenv(victim) != "" {
		_, err := rehearse.Rehearse(t.Context(), vault, rehearse.Options{To: runningVersion(t, vault), Timeout: time.Hour})
		t.Fatalf("it was not killed, and ended with %v", err)
	}
	process := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-kubeconfig", harness.Kubeconfig())
	process.Env = append(os.Environ(), victim+"=yes")
	harness.Must(t, process.Start())
	await := func(what string, want int) {
		t.Helper()
		if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
			names, err := rehearsalNamespaces(ctx, vault.Client)
			return err == nil && len(names) == want, err
		}); err != nil {
			_ = process.Process.Kill()
			t.Fatalf("%s: %v", what, err)
		}
	}
	await("the rehearsal makes a namespace", 1)
	harness.Must(t, process.Process.Kill())
	_ = process.Wait()
	if _, err := fault.Recover(t.Context(), vault.Config, t.TempDir(), fault.Means{}); err != nil {
		t.Error(err)
	}
	await("recovery deletes its namespace", 0)
}
