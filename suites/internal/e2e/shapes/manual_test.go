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

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// verifyWithoutKeys requires that the entire profile reports the manual unsealing, and restarts no pod.
func (c command) verifyWithoutKeys(t *testing.T, vault *shape.Vault) {
	before, err := vault.Restarts(t.Context())
	harness.Must(t, err)
	got, exitCode := c.execute(t, "no-keys", slices.Concat(c.user, []string{"--profile", "failover"}))
	if err := expect.VerifyOnly(got, expect.Fails("OPS-19", "manual-unseal")); err != nil {
		t.Error(err)
	}
	if got.Verdict != report.NotCertified || exitCode != 1 {
		t.Errorf("without the keys, the verdict is %s with exit code %d", got.Verdict, exitCode)
	}
	after, err := vault.Restarts(t.Context())
	harness.Must(t, err)
	if !maps.Equal(before, after) {
		t.Errorf("the run restarted a pod: restarts by UID were %v and are %v", before, after)
	}
}

// killAndRecover kills a run with --unseal just after it has deleted a pod, and requires that `recover` unseals that pod.
func (c command) killAndRecover(t *testing.T, vault *shape.Vault) {
	before, err := vault.Restarts(t.Context())
	harness.Must(t, err)
	artifacts := filepath.Join(t.TempDir(), "killed")
	run := harness.Command(t, append(slices.Clone(c.faults), "--artifacts", artifacts)...).Start()
	err = wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		now, err := vault.Restarts(ctx)
		return err != nil || !maps.Equal(before, now), nil // an error means that a pod is missing
	})
	run.Kill()
	harness.Must(t, err)
	harness.Must(t, vault.WaitSealed(t.Context()))

	kubeconfig := c.faults[slices.Index(c.faults, "--kubeconfig")+1]
	harness.Command(t, "recover", "--kubeconfig", kubeconfig, "--artifacts", artifacts).MustSucceed()
	harness.Must(t, vault.WaitHealthy(t.Context()))
}
