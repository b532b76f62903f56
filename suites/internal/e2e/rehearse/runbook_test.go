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

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// kept and late are policies created before and after the snapshot.
const kept, late = "rehearse-kept", "rehearse-late"

// followRunbook follows the rollback runbook on the original Vault, which deletes its data and must restore it. If
// Vault needs manual unsealing, the fixture does that in the background.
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
			for _, command := range step.Commands {
				if !strings.Contains(command, "-it ") { // skip commands that prompt for an unseal key
					script += command + "\n"
				}
			}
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
	policy := func(name string) func(context.Context, *api.Client) error {
		return func(ctx context.Context, client *api.Client) error {
			return client.Sys().PutPolicyWithContext(ctx, name, `path "none" { capabilities = ["read"] }`)
		}
	}
	if err := vault.WithRoot(t.Context(), func(ctx context.Context, client *api.Client) error {
		if err := policy(kept)(ctx, client); err != nil {
			return err
		}
		follow(client.Token(), steps[0])
		return policy(late)(ctx, client)
	}); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	follow("no token", steps[2:]...)
	if _, err := vault.WaitHealthy(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Logf("Vault is back %s after the first command", time.Since(begin).Round(time.Second))
	if err := vault.WithRoot(t.Context(), func(ctx context.Context, client *api.Client) error {
		all, err := client.Sys().ListPoliciesWithContext(ctx)
		if !slices.Contains(all, kept) || slices.Contains(all, late) {
			t.Errorf("the policies are %v (%v), want those of the snapshot", all, err)
		}
		return client.Sys().DeletePolicyWithContext(ctx, kept)
	}); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}
