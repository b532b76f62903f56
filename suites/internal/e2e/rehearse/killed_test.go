//go:build e2e

package e2e

import (
	"errors"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// victim is the environment variable that makes the test binary act as the process to be killed.
const victim = "VAULTPROOF_REHEARSAL_TO_KILL"

// TestAKilledRehearsalIsRecoveredFrom kills a rehearsal as soon as its namespace exists, before anything runs there
// that would delete it.
func TestAKilledRehearsalIsRecoveredFrom(t *testing.T) {
	vault := find(t)
	if os.Getenv(victim) != "" {
		_, err := vaultcopy.Run(t.Context(), vault, vaultcopy.Options{To: runningVersion(t, vault), Timeout: time.Hour})
		t.Fatalf("it was not killed, and ended with %v", err)
	}
	process := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-kubeconfig", harness.Kubeconfig())
	process.Env = append(os.Environ(), victim+"=yes")
	harness.Must(t, process.Start())
	_, err := awaitNamespaces(t.Context(), vault.Client, 1)
	harness.Must(t, errors.Join(err, process.Process.Kill()))
	_ = process.Wait()
	_, err = fault.Recover(t.Context(), vault.Config, t.TempDir(), fault.Means{})
	harness.Must(t, err)
	_, err = awaitNamespaces(t.Context(), vault.Client, 0)
	harness.Must(t, err)
}
