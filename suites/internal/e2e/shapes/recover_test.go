//go:build e2e

package shapes

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// killAndRecover kills a run with --unseal just after it has deleted a pod, and requires that `recover` unseals that pod.
func (c command) killAndRecover(t *testing.T, vault *shape.Vault) {
	before, err := vault.Restarts(t.Context())
	harness.Must(t, err)
	artifacts := filepath.Join(t.TempDir(), "killed")
	run := harness.Command(t, append(slices.Clone(c.args), "--artifacts", artifacts)...).Start()
	err = wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		now, err := vault.Restarts(ctx)
		return err != nil || !maps.Equal(before, now), nil // an error means that a pod is missing
	})
	run.Kill()
	harness.Must(t, err)
	harness.Must(t, vault.WaitSealed(t.Context()))

	kubeconfig := c.args[slices.Index(c.args, "--kubeconfig")+1]
	harness.Command(t, "recover", "--kubeconfig", kubeconfig, "--artifacts", artifacts).MustSucceed()
	harness.Must(t, vault.WaitHealthy(t.Context()))
}
