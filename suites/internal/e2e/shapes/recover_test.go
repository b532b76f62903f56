//go:build e2e

package shapes

import (
	"context"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// killAndRecover kills a run with --unseal just after it has deleted a pod, and requires that `recover` unseals that pod.
func (c command) killAndRecover(t *testing.T, vault *shape.Vault) {
	before, err := vault.Restarts(t.Context())
	must(t, err)
	artifacts := filepath.Join(t.TempDir(), "killed")
	run := exec.CommandContext(t.Context(), c.args[0], append(slices.Clone(c.args[1:]), "--artifacts", artifacts)...)
	must(t, run.Start())
	err = wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		now, err := vault.Restarts(ctx)
		return err != nil || !maps.Equal(before, now), nil // an error means that a pod is missing
	})
	must(t, run.Process.Kill())
	_ = run.Wait() // it was killed
	must(t, err)
	must(t, vault.WaitSealed(t.Context()))

	kubeconfig := c.args[slices.Index(c.args, "--kubeconfig")+1]
	if out, err := exec.CommandContext(t.Context(), c.args[0], "recover", "--kubeconfig", kubeconfig, "--artifacts", artifacts).CombinedOutput(); err != nil {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	must(t, vault.WaitHealthy(t.Context()))
}
