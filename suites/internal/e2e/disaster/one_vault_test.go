//go:build e2e

package disaster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// testNextToAServingVault runs a drill, a restore by mistake and a copy, while a tenant writes to the original.
func testNextToAServingVault(ctx context.Context, t *testing.T, original *site, store *keyStore, snapshot string) {
	g := NewWithT(t)
	original.find(ctx, t)
	stopWriting := original.keepWriting(ctx, t)
	defer stopWriting()
	copied := newSite(t, original.workstation, original.name, original.kubeconfig, "copy")
	t.Cleanup(func() { copied.removeNamespace(t, "") })
	store.trust(t, copied)
	copied.attachSnapshots(t)

	drill := restorePage.commands(t)
	original.terminal(t, "SNAPSHOT", snapshot).run(drill[:len(drill)-1]...)
	g.Expect(os.ReadFile(original.path("verify.log"))).To(ContainSubstring("drill passed"))

	steps := copyPage.commands(t)
	mistake := copied.terminal(t, "stack.yaml", "third.yaml", " --copy", "")
	mistake.run(steps[0])
	refused := mistake.prepare(steps[1].text).Run()
	g.Expect(refused.ExitCode()).NotTo(BeZero())
	g.Expect(refused.Output()).To(MatchRegexp("the Vault " + original.namespace + `@\w+ has the same keys, and may be running`))
	mistake.run(command{text: "vaultproof remove --context CONTEXT --namespace copy --data --confirm copy"})

	before, err := store.history(ctx)
	harness.Must(t, err)
	term := copied.terminal(t, "stack.yaml", "third.yaml")
	term.run(steps...)
	term.run(command{text: "kubectl wait -n copy statefulset/vault --for=jsonpath='{.status.readyReplicas}'=3 --timeout=3m"},
		command{setsVariables: true, text: "active=$(kubectl get pod -n copy -l vault-active=true -o name)"})
	// The NetworkPolicy admits the key store's address, so only the isolation can refuse it.
	output := term.prepare(fmt.Sprintf(`kubectl exec -n copy $active -c bootstrap -- /usr/local/bin/bootstrap break-glass |
		kubectl exec -i -n copy $active -c vault -- sh -ec 'read VAULT_TOKEN; export VAULT_TOKEN
			vault kv get -format=json -mount=%s 7; vault secrets enable rabbitmq
			vault write rabbitmq/config/connection connection_uri=http://%s username=u password=p'`,
		tenant.KV, store.endpoint)).Run().Output()
	g.Expect(output).To(ContainSubstring(`"value": "7"`))
	g.Expect(output).To(ContainSubstring("connect: operation not permitted"))
	g.Expect(store.history(ctx)).To(Equal(before))
	for _, node := range copied.vaultNodes(t) {
		g.Expect(docker(t, "exec", node, "find", nodeSnapshots, "-name", "vault-*.*.snap")).To(BeEmpty())
	}
}

// keepWriting writes ten times a second, and returns a function that requires every write to have succeeded.
func (s *site) keepWriting(ctx context.Context, t *testing.T) (stop func()) {
	kv := s.secrets(ctx, t)
	writing, cancel := context.WithCancel(ctx)
	var sent int
	var failures []error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; writing.Err() == nil; time.Sleep(100 * time.Millisecond) {
			sent++
			_, err := kv.Put(ctx, "load", map[string]any{"value": sent})
			if err != nil {
				failures = append(failures, err)
			}
		}
	}()
	return func() {
		cancel()
		<-done
		t.Logf("%d of %d writes to the serving Vault failed", len(failures), sent)
		NewWithT(t).Expect(failures).To(BeEmpty())
	}
}

// testSuperseded requires that no Vault of the lost cluster has been unsealed since it returned.
func testSuperseded(ctx context.Context, t *testing.T, old *site, returned time.Time) {
	g := NewWithT(t)
	for i := range stack.Pods {
		pod := fmt.Sprint("vault-", i)
		sidecar := func() (string, error) { return old.logSince(ctx, pod, "bootstrap", returned) }
		g.Eventually(ctx, sidecar, timeout, time.Second).Should(ContainSubstring(`"reason":"superseded"`), pod)
		g.Expect(sidecar()).NotTo(Or(ContainSubstring("vaultproof remove"), ContainSubstring("retire")), pod)
		vault, err := old.logSince(ctx, pod, "vault", returned)
		harness.Must(t, err)
		g.Expect(vault).To(Or(ContainSubstring("Vault server started"), ContainSubstring("waits for its sidecar")), pod)
		g.Expect(vault).NotTo(ContainSubstring("vault is unsealed"), pod)
	}
}

// logSince includes the container's previous run, if it has restarted.
func (s *site) logSince(ctx context.Context, pod, container string, since time.Time) (string, error) {
	read := func(previous bool) ([]byte, error) {
		options := &corev1.PodLogOptions{Container: container, SinceTime: &metav1.Time{Time: since}, Previous: previous}
		return s.client.CoreV1().Pods(s.namespace).GetLogs(pod, options).DoRaw(ctx)
	}
	previous, _ := read(true) // there may be none
	current, err := read(false)
	return strings.Join([]string{string(previous), string(current)}, "\n"), err
}
