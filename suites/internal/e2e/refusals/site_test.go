//go:build e2e

package refusals

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/retry"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/granted"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

// site is a Vault with the update strategy OnDelete, which is the default of HashiCorp's chart.
type site struct {
	*shape.Vault
	client kubernetes.Interface
	user   granted.Access
	// consent has the flags that every run gets.
	consent []string
}

// deploy creates the site for the duration of the test.
func deploy(t *testing.T, name string, replicas int) *site {
	config := harness.Config(t)
	vault, err := shape.New(config, shape.Shape{
		Name: name, Image: kindenv.LoadVault(t, images.PortableVault), Replicas: replicas, Storage: shape.Raft,
		Unsealer: shape.Transit, ReadyOnly: true,
	})
	harness.Must(t, err)
	harness.Cleanup(t, vault.Remove)
	harness.Must(t, vault.Deploy(t.Context()))
	tokenFile := filepath.Join(t.TempDir(), "token")
	harness.Must(t, os.WriteFile(tokenFile, []byte(vault.Token), 0o600))
	admin, err := target.Find(t.Context(), config, target.Options{Namespace: vault.Namespace(), TokenFile: tokenFile})
	harness.Must(t, err)
	return &site{Vault: vault, client: harness.Client(t), user: granted.For(t, admin, access.Failover)}
}

// failover prepares a run of some checks, and returns the directory of its report.
func (s *site) failover(t *testing.T, checks string, flags ...string) (*harness.Process, string) {
	artifacts := harness.Reports(t, t.Name())
	harness.Must(t, os.RemoveAll(artifacts)) // the journals of an earlier test refer to another Vault
	args := []string{
		"certify", "--profile", "failover", "--run-checks", checks, "--namespace", s.Namespace(), "--yes",
		"--kubeconfig", s.user.Kubeconfig, "--token-file", s.user.TokenFile, "--artifacts", artifacts,
	}
	return harness.Command(t, slices.Concat(args, s.consent, flags)...), artifacts
}

// editTemplate changes the pod template until the end of the scenario.
func (s *site) editTemplate(t *testing.T, edit func(*corev1.PodTemplateSpec)) {
	sets := s.client.AppsV1().StatefulSets(s.Namespace())
	var original corev1.PodTemplateSpec
	update := func(ctx context.Context, edit func(*corev1.PodTemplateSpec)) error {
		return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			set, err := sets.Get(ctx, "vault", metav1.GetOptions{})
			if err != nil {
				return err
			}
			edit(&set.Spec.Template)
			_, err = sets.Update(ctx, set, metav1.UpdateOptions{})
			return err
		})
	}
	harness.Must(t, update(t.Context(), func(template *corev1.PodTemplateSpec) {
		template.DeepCopyInto(&original)
		edit(template)
	}))
	harness.Cleanup(t, func(ctx context.Context) error { return update(ctx, original.DeepCopyInto) })
}

// selectPortByName makes a Service refer to the name of Vault's port, until the end of the scenario.
func (s *site) selectPortByName(t *testing.T, service string) {
	set := func(ctx context.Context, port string) error {
		patch := []byte(`[{"op": "replace", "path": "/spec/ports/0/targetPort", "value": ` + port + `}]`)
		_, err := s.client.CoreV1().Services(s.Namespace()).Patch(ctx, service, types.JSONPatchType, patch, metav1.PatchOptions{})
		return err
	}
	harness.Must(t, set(t.Context(), `"http"`))
	harness.Cleanup(t, func(ctx context.Context) error { return set(ctx, "8200") })
}

// requireRefusal requires that both the plan and the run refuse, and that no pod is restarted.
func (s *site) requireRefusal(t *testing.T, checks string, words ...string) {
	t.Helper()
	before, err := s.Restarts(t.Context())
	harness.Must(t, err)
	plan, _ := s.failover(t, checks, "--dry-run")
	requireOutput(t, plan.Run(), words...)

	run, artifacts := s.failover(t, checks, "--trials", "1")
	got := run.Run().Report(artifacts)
	requireOutput(t, run, words...)
	if run.ExitCode() == 0 {
		t.Errorf("the run exited with 0 and the verdict %s, although it could not test Vault", got.Verdict)
	}
	s.requireNoRestartSince(t, before)
}

func (s *site) requireNoRestartSince(t *testing.T, before map[types.UID]int32) {
	t.Helper()
	after, err := s.Restarts(t.Context())
	harness.Must(t, err)
	if !maps.Equal(before, after) {
		t.Errorf("the run restarted a pod: the pods were %v, and are now %v", before, after)
	}
}

func requireOutput(t *testing.T, p *harness.Process, parts ...string) {
	t.Helper()
	unwrapped := strings.Join(strings.Fields(p.Output()), " ")
	for _, part := range parts {
		if !strings.Contains(unwrapped, part) {
			t.Errorf("the output does not contain %q", part)
		}
	}
}
