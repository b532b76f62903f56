package clients

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// injectorManifests returns an injector in the namespace tools, for the pods in the namespace shop.
func injectorManifests(t *testing.T, vaultAddress string, ready bool) []string {
	t.Helper()
	ca, err := issuer.NewCA("injector", 24*time.Hour)
	must(t, err)
	return []string{
		fmt.Sprintf(`{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: cfg}, webhooks: [{name: other.example.org},
  {name: vault.hashicorp.com, failurePolicy: Ignore, namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}},
   clientConfig: {caBundle: %q, service: {namespace: tools, name: injector}}}]}`, base64.StdEncoding.EncodeToString(ca.PEM())),
		`{apiVersion: v1, kind: Service, metadata: {namespace: tools, name: injector}, spec: {selector: {app: injector}}}`,
		fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: tools, name: injector},
  spec: {template: {metadata: {labels: {app: injector}}, spec: {containers: [{name: c, env: [{name: AGENT_INJECT_VAULT_ADDR, value: %q}]}]}}}}`, vaultAddress),
		fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: tools, name: injector, labels: {kubernetes.io/service-name: injector}},
  ports: [{port: 8080}], endpoints: [{conditions: {ready: %t}}]}`, ready),
	}
}

func agentPod(namespace, name, container, phase string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: %s, name: %s, annotations: {vault.hashicorp.com/agent-inject: "true"}},
  spec: {initContainers: [{name: %s}]}, status: {phase: %s}}`, namespace, name, container, phase)
}

func TestInjectors(t *testing.T) {
	for _, c := range []struct {
		address   string
		ready     bool
		state     State
		ownership Ownership
	}{{"http://vault.vault.svc:8200", true, Working, Ours}, {"http://vault.vault.svc:8200", false, Broken, Ours}, {"http://vault.staging.svc:8200", false, Broken, Other}} {
		v := vaultWith(t, append(injectorManifests(t, c.address, c.ready),
			agentPod("shop", "injected", "vault-agent-init", "Running"), agentPod("shop", "missed", "app", "Running"),
			agentPod("shop", "completed", "app", "Succeeded"), agentPod("unselected", "web", "app", "Running"))...)
		injectors, err := v.Injectors(t.Context())
		if err != nil || len(injectors) != 1 || injectors[0].State != c.state || injectors[0].Ownership != c.ownership || !injectors[0].FailsOpen {
			t.Fatalf("%+v: got %+v (%v)", c, injectors, err)
		}
		pods, _, err := v.AgentPods(t.Context(), injectors)
		slices.SortFunc(pods, func(a, b AgentPod) int { return strings.Compare(a.Name, b.Name) })
		if want := []AgentPod{{Name: "shop/missed", Ownership: c.ownership, Webhook: injectors[0].Client}, {Name: "unselected/web"}}; err != nil || !slices.Equal(pods, want) {
			t.Errorf("%+v: got %+v (%v), want %+v", c, pods, err, want)
		}
	}
}

func TestAPodCreatedWithoutItsAgentFailsTheWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := vaultWith(t, append(injectorManifests(t, "http://vault.vault:8200", true), agentPod("shop", "old", "app", "Running"))...)
		w := watchOf(t, v, nil)
		must(t, w.After(t.Context(), true))
		var pod corev1.Pod
		must(t, yaml.Unmarshal([]byte(agentPod("shop", "new", "app", "Running")), &pod))
		_, err := v.Client.CoreV1().Pods("shop").Create(t.Context(), &pod, metav1.CreateOptions{})
		must(t, err)
		if err := w.After(t.Context(), true); err == nil || !strings.HasSuffix(err.Error(), "requested: shop/new") {
			t.Errorf("got %v, want only the new pod", err)
		}
	})
}
