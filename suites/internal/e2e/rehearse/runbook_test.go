//go:build e2e

package e2e

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// kept and late are policies created before and after the snapshot.
const kept, late = "rehearse-kept", "rehearse-late"

// followRunbook follows the rollback runbook on the original Vault, which deletes its data and must restore it.
func followRunbook(t *testing.T, vault *target.Target, steps []runbook.Step) {
	if _, err := exec.LookPath("kubectl"); err != nil {
		t.Fatalf("following the runbook requires kubectl: install it, see https://kubernetes.io/docs/tasks/tools/ (%v)", err)
	}
	dir, err := os.MkdirTemp("", "rehearse-")
	harness.Must(t, err)
	follow := func(token string, steps ...runbook.Step) {
		t.Helper()
		script := "set -ex\n"
		for _, step := range steps {
			script += strings.Join(step.Commands, "\n") + "\n"
		}
		shell := exec.CommandContext(t.Context(), "bash", "-c", script)
		shell.Dir, shell.Stdin = dir, strings.NewReader(token+"\n")
		shell.Env = append(os.Environ(), "KUBECONFIG="+harness.Kubeconfig())
		out, err := shell.CombinedOutput()
		t.Logf("%s", strings.ReplaceAll(string(out), token, "…"))
		if err != nil {
			t.Fatalf("the runbook does not work: %v. The snapshots are in %s", err, dir)
		}
	}
	var snapshotToken string
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, client *api.Client) error {
		harness.Must(t, client.Sys().PutPolicyWithContext(ctx, kept, anyPolicy))
		snapshotToken = client.Token()
		follow(snapshotToken, steps[0])
		return client.Sys().PutPolicyWithContext(ctx, late, anyPolicy)
	}))
	begin := time.Now()
	follow("no token", steps[2:]...)
	_, err = vault.WaitHealthy(t.Context())
	harness.Must(t, err)
	t.Logf("Vault is back %s after the first command", time.Since(begin).Round(time.Second))
	harness.Must(t, vault.WithRoot(t.Context(), func(ctx context.Context, client *api.Client) error {
		all, err := client.Sys().ListPoliciesWithContext(ctx)
		if !slices.Contains(all, kept) || slices.Contains(all, late) {
			t.Errorf("the policies are %v (%v), want those of the snapshot", all, err)
		}
		// The restore has undone the revocation of this root token, so later runs would fail BOOT-08.
		harness.Must(t, client.Auth().Token().RevokeTreeWithContext(ctx, snapshotToken))
		return client.Sys().DeletePolicyWithContext(ctx, kept)
	}))
	harness.Must(t, os.RemoveAll(dir))
}
