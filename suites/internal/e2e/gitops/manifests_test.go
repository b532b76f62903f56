//go:build e2e

package gitops

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestPrintedManifests(t *testing.T) {
	g := NewWithT(t)
	prepareCertManager(t)()
	settings := newSettings(t)
	manifests := printManifests(t, settings)
	t.Run("lint", func(t *testing.T) { harness.Command(t, "lint", manifests).MustSucceed() })

	kubectl(t, "apply", "--server-side", "-f", manifests)
	awaitReady(t)
	g.Expect(kubectl(t, "exec", "vault-0", "-c", "vault", "--", "vault", "status")).To(MatchRegexp("Cluster Name +patched"))
	g.Expect(kubectl(t, "get", "pvc", "data-vault-0", "-o", "yaml")).To(ContainSubstring("Prune=false"))
	t.Run("smoke", func(t *testing.T) {
		artifacts := harness.Reports(t, t.Name())
		// The stack has `snapshots: none`, because the test has no bucket.
		declared := testutil.WriteFile(t, filepath.Join(t.TempDir(), "target.yaml"), "backup: {external: disk snapshots}\n")
		got := harness.Certify(t, artifacts, "--namespace", namespace, "--target", declared, "--profile", "smoke").Run().Report(artifacts)
		NewWithT(t).Expect(got.Verdict).To(Equal(report.Certified), "%q", got.Reasons)
	})
	t.Run("second-apply", func(t *testing.T) { applyAfterFailover(t, manifests) })
	t.Run("sync-with-a-pod-down", func(t *testing.T) { syncWithAPodDown(t, settings) })
}

func applyAfterFailover(t *testing.T, manifests string) {
	g := NewWithT(t)
	active := kubectl(t, "get", "pods", "-l", "vault-active=true", "-o", "name")
	kubectl(t, "delete", active)
	awaitReady(t)
	g.Expect(kubectl(t, "get", "pods", "-l", "vault-active=true", "-o", "name")).NotTo(Equal(active))
	awaitStatus(t, "availableReplicas", stack.Pods) // the status changes the resource version
	kubectl(t, "diff", "--server-side", "-f", manifests)
	const versions = `jsonpath={range .items[*]}{.kind}/{.metadata.name}@{.metadata.resourceVersion}{"\n"}{end}`
	before := kubectl(t, "get", "-f", manifests, "-o", versions)
	g.Expect(before).To(ContainSubstring("StatefulSet/vault@"))
	kubectl(t, "apply", "--server-side", "-f", manifests)
	g.Expect(kubectl(t, "get", "-f", manifests, "-o", versions)).To(Equal(before))
}

func printManifests(t *testing.T, settings string) (path string) {
	t.Helper()
	servers, err := kube.APIServers(t.Context(), harness.Client(t))
	harness.Must(t, err)
	var addresses []string
	for _, server := range servers {
		addresses = append(addresses, server.String())
	}
	// The nodes have the images under their official names.
	printed := harness.Command(t, "deploy", "--config", settings, "--print-objects", "--registry", "docker.io",
		"--platform", "other", "--api-server", strings.Join(addresses, ",")).MustSucceed()
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), "vault.yaml"), printed.Stdout())
}

// awaitStatus waits for a field of the StatefulSet's status. kubectl rollout status does not support OnDelete.
func awaitStatus(t *testing.T, field string, want int) {
	t.Helper()
	kubectl(t, "wait", "statefulset/vault", "--timeout=3m", fmt.Sprintf("--for=jsonpath={.status.%s}=%d", field, want))
}

func awaitReady(t *testing.T) {
	t.Helper()
	harness.Must(t, stack.Ready(t.Context(), harness.Config(t), stack.Options{
		Namespace: namespace, Custody: stack.Custody{Project: "unused", Audience: "unused"}, Timeout: 3 * time.Minute,
	}))
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: namespace})
	harness.Must(t, err)
	NewWithT(t).Eventually(func() (int, error) {
		servers, err := vault.RaftServers(t.Context())
		return len(target.Voters(servers)), err
	}, "1m", "1s").Should(Equal(stack.Pods))
}
