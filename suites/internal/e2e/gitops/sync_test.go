//go:build e2e

package gitops

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Entries to append to the patches of the settings.
const (
	newTemplate = `- target: {kind: StatefulSet}
  patch: 'spec: {template: {metadata: {annotations: {example.com/change: synced}}}}'
`
	rollingUpdate = `- target: {kind: StatefulSet}
  patch: 'spec: {updateStrategy: {type: RollingUpdate}}'
`
)

func syncWithAPodDown(t *testing.T, settings string) {
	g := NewWithT(t)
	changed := printWithPatches(t, settings, newTemplate)
	changedAndRolling := printWithPatches(t, settings, newTemplate+rollingUpdate)
	vault, err := target.Find(t.Context(), harness.Config(t), target.Options{Namespace: namespace})
	harness.Must(t, err)

	t.Log("starting from RollingUpdate, which earlier releases printed")
	syncManifests(t, printWithPatches(t, settings, rollingUpdate))
	down := sealFirstStandby(t)
	pods := podIdentities(t)

	t.Log("the default strategy deletes no pod")
	set := syncManifests(t, changed)
	g.Expect(set.Status.UpdatedReplicas).To(BeZero(), "the pod template must have changed")
	g.Consistently(func(g Gomega) {
		g.Expect(podIdentities(t)).To(Equal(pods))
		g.Expect(vault.RaftServers(t.Context())).To(HaveLen(stack.Pods), "the active pod must serve requests")
	}, "15s", "1s").Should(Succeed())
	last, err := harness.Client(t).CoreV1().Pods(namespace).Get(t.Context(), "vault-2", metav1.GetOptions{})
	harness.Must(t, err)
	g.Expect(kube.TryEviction(t.Context(), harness.Client(t), last)).To(ContainSubstring("disruption budget"))

	deleted, kept := "vault-2", down
	if hasMaxUnavailableGate(t) {
		deleted, kept = down, "vault-2"
	}
	t.Logf("while %s is down, RollingUpdate deletes %s", down, deleted)
	syncManifests(t, changedAndRolling)
	g.Eventually(func() string { return podIdentities(t)[deleted] }, "30s", "200ms").ShouldNot(Equal(pods[deleted]))
	g.Expect(podIdentities(t)).To(HaveKeyWithValue(kept, pods[kept]))
	syncManifests(t, changed)

	t.Log("the documented commands complete the rollout")
	kubectl(t, "delete", "pod", down, "--ignore-not-found")
	kubectl(t, "delete", "pod", deleted, "--ignore-not-found") // this waits until it has terminated
	awaitStatus(t, "availableReplicas", stack.Pods)
	runDocumentedEvictions(t)
	awaitReady(t) // this requires the latest revision
}

func printWithPatches(t *testing.T, settings, patches string) (path string) {
	t.Helper()
	text, err := os.ReadFile(settings)
	harness.Must(t, err)
	patched := filepath.Join(filepath.Dir(settings), "patched.yaml") // the settings name a file in their directory
	return printManifests(t, testutil.WriteFile(t, patched, string(text)+patches))
}

// syncManifests applies the manifests, and returns the StatefulSet after its controller has acted on them.
func syncManifests(t *testing.T, manifests string) *appsv1.StatefulSet {
	t.Helper()
	get := func() *appsv1.StatefulSet {
		set, err := harness.Client(t).AppsV1().StatefulSets(namespace).Get(t.Context(), "vault", metav1.GetOptions{})
		harness.Must(t, err)
		return set
	}
	kubectl(t, "apply", "--server-side", "-f", manifests)
	awaitStatus(t, "observedGeneration", int(get().Generation))
	return get()
}

// sealFirstStandby keeps vault-0 or vault-1 sealed until it is replaced, and returns its name.
func sealFirstStandby(t *testing.T) string {
	t.Helper()
	pod := kubectl(t, "get", "pods", "-l", "vault-active=false", "-o", "jsonpath={.items[0].metadata.name}")
	kubectl(t, "annotate", "pod", pod, "vaultproof.dev/hold=test")
	kubectl(t, "exec", pod, "-c", "vault", "--", "sh", "-c", "kill 1")
	awaitStatus(t, "availableReplicas", stack.Pods-1)
	return pod
}

// podIdentities maps each pod's name to a value that changes as soon as the pod is deleted.
func podIdentities(t *testing.T) map[string]string {
	t.Helper()
	const fields = `jsonpath={range .items[*]}{.metadata.name}={.metadata.uid}{.metadata.deletionTimestamp} {end}`
	identities := map[string]string{}
	for line := range strings.FieldsSeq(kubectl(t, "get", "pods", "-l", "component=server", "-o", fields)) {
		name, identity, _ := strings.Cut(line, "=")
		identities[name] = identity
	}
	return identities
}

func hasMaxUnavailableGate(t *testing.T) bool {
	t.Helper()
	enabled := regexp.MustCompile(`kubernetes_feature_enabled\{name="MaxUnavailableStatefulSet".*\} 1`)
	return enabled.MatchString(kubectl(t, "get", "--raw", "/metrics"))
}

func runDocumentedEvictions(t *testing.T) {
	t.Helper()
	g := NewWithT(t)
	page, err := os.ReadFile("../../../../deploy/README.md")
	harness.Must(t, err)
	script := regexp.MustCompile("(?m)^ns=vault\n([^`]+)").FindSubmatch(page)
	g.Expect(script).NotTo(BeNil(), "deploy/README.md has no script that starts with ns=vault")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, "sh", "-c", string(script[1]))
	command.Env = append(os.Environ(), "KUBECONFIG="+harness.Kubeconfig(), "ns="+namespace)
	out, err := command.CombinedOutput()
	t.Logf("%s", out)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(strings.Count(string(out), `"Success"`)).To(Equal(stack.Pods), "evictions")
}
