//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

var tokens = flag.Int("tokens", 5000, "number of tokens for TestAuditAtScale, which also creates one mount per 250 tokens and one pod per 25")

// The initial root token stays valid. The audit must report it whether or not it is in the sample.
func TestAuditAtScale(t *testing.T) {
	vault := install(t)
	mounts, pods := *tokens/250, *tokens/25
	harness.Must(t, vault.AsRoot(t.Context(), func(c *api.Client) error {
		c.SetClientTimeout(time.Minute)
		if err := inParallel(t, mounts, "mounts", func(ctx context.Context, i int) error { return addAuthMount(ctx, c, fmt.Sprintf("cluster-%d", i)) }); err != nil {
			return err
		}
		return inParallel(t, *tokens, "tokens", func(ctx context.Context, _ int) error {
			_, err := c.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{Policies: []string{"default"}, TTL: "12h"})
			return err
		})
	}))
	harness.Must(t, inParallel(t, pods, "pods", func(ctx context.Context, i int) error {
		_, err := vault.Target.Client.CoreV1().Pods(namespace).Create(ctx, &corev1.Pod{
			Name: fmt.Sprintf("app-%d", i),
			Spec: corev1.PodSpec{
				SchedulingGates: []corev1.PodSchedulingGate{{Name: "vaultproof.dev/never"}},
				Containers:      []corev1.Container{{Name: "app", Image: "app"}},
			},
		}, metav1.CreateOptions{})
		return err
	}))

	r := runAudit(t, namespace, documentedAccess(t, vault.Target, vault.AsRoot))
	expectNothingDenied(t, r)
	if r.megabytes > 300 {
		t.Errorf("the audit used %d MB, want at most 300 MB", r.megabytes)
	}
	for _, c := range r.Checks {
		if c.Seconds > 2 || len(c.Coverage) > 0 {
			t.Logf("%s: %s in %.1f s %v", c.ID, c.Status, c.Seconds, c.Coverage)
		}
	}
	roots := expect.Check(t, r.Report, "BOOT-08")
	if roots.Status != report.Failed {
		t.Errorf("BOOT-08 %s with the coverage %v and the warnings %q, want a report of the root token", roots.Status, roots.Coverage, roots.Warnings)
	}
}

// addAuthMount enables a Kubernetes auth method with one role.
func addAuthMount(ctx context.Context, c *api.Client, path string) error {
	if err := c.Sys().EnableAuthWithOptionsWithContext(ctx, path, &api.EnableAuthOptions{Type: "kubernetes"}); err != nil {
		return err
	}
	if _, err := c.Logical().WriteWithContext(ctx, "auth/"+path+"/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc"}); err != nil {
		return err
	}
	_, err := c.Logical().WriteWithContext(ctx, "auth/"+path+"/role/app", map[string]any{
		"bound_service_account_names": "app", "bound_service_account_namespaces": "app", "token_policies": "default", "token_ttl": "1h",
	})
	return err
}

func inParallel(t *testing.T, n int, what string, create func(context.Context, int) error) error {
	started := time.Now()
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error { return create(ctx, i) })
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("creating %d %s: %w", n, what, err)
	}
	t.Logf("created %d %s in %s", n, what, time.Since(started).Round(time.Second))
	return nil
}
